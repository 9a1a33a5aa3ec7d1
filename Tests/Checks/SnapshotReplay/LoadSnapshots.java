import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.zookeeper.data.StatPersisted;
import org.apache.zookeeper.server.DataNode;
import org.apache.zookeeper.server.DataTree;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;
import org.apache.zookeeper.server.persistence.TxnLog;
import org.apache.zookeeper.server.persistence.Util;

/**
 * Loads each snapshot in a server's data directory with the whole log, and compares the result with the tree that the
 * log alone produces. Exits with 1 if a snapshot fails to load, or differs by more than the known omissions.
 */
public final class LoadSnapshots {
    private final File data;
    private long lastReplayed;

    private LoadSnapshots(File data) {
        this.data = data;
    }

    /** Restores a tree as a server does whose only snapshot is this one. */
    private DataTree load(File snapshot) throws Exception {
        Path folder = Files.createTempDirectory(data.toPath().getParent(), "snapshot");
        Path versioned = Files.createDirectory(folder.resolve("version-2"));
        Files.createLink(versioned.resolve(snapshot.getName()), snapshot.toPath());
        Path logs = Files.createDirectories(folder.resolve("logs/version-2"));
        for (File log : snapshot.getParentFile().listFiles((parent, name) -> name.startsWith("log."))) {
            Files.createLink(logs.resolve(log.getName()), log.toPath());
        }
        lastReplayed = zxid(snapshot);
        DataTree tree = new DataTree();
        FileTxnSnapLog files = new FileTxnSnapLog(logs.getParent().toFile(), folder.toFile());
        try {
            files.restore(tree, new ConcurrentHashMap<>(), (header, record, digest) -> lastReplayed = header.getZxid());
        } catch (RuntimeException failure) {
            try (TxnLog.TxnIterator next = files.readTxnLog(lastReplayed + 1)) {
                String text = String.valueOf(next.getTxn()).strip();
                throw new RuntimeException(failure + " at " + text.substring(0, Math.min(120, text.length())), failure);
            }
        } finally {
            files.close();
        }
        return tree;
    }

    private static long zxid(File snapshot) {
        return Util.getZxidFromName(snapshot.getName(), "snapshot");
    }

    /** Describes a znode. The cversion determines a path's next sequence number. */
    private static String describe(DataTree tree, DataNode node) {
        StatPersisted stat = node.stat;
        String acl;
        try {
            acl = tree.getACL(node).toString();
        } catch (RuntimeException failure) {
            acl = failure.toString();
        }
        return String.format("data %d, czxid %x, version %d, cversion %d, owner %x, %s",
                Arrays.hashCode(node.getData()), stat.getCzxid(), stat.getVersion(), stat.getCversion(),
                stat.getEphemeralOwner(), acl.replace("\n", ""));
    }

    /** Describes each znode that listings can reach. */
    private static Map<String, String> describe(DataTree tree, String path, Map<String, String> nodes) {
        DataNode node = tree.getNode(path);
        if (node == null) {
            nodes.put(path, "listed, but missing");
            return nodes;
        }
        nodes.put(path, describe(tree, node));
        for (String child : node.getChildren()) {
            describe(tree, (path.equals("/") ? "" : path) + "/" + child, nodes);
        }
        return nodes;
    }

    /**
     * Returns whether the replay bug explains why no listing reaches a znode, and whether that is harmless. The znode must
     * exist, and its parent must have been created after the snapshot began. It must be a contender, whose witness still
     * blocks its queue, or a claim, whose record and marker still do. Any other omission can give a recipe a second holder.
     */
    private static boolean isKnownOmission(String path, DataTree tree, File snapshot) {
        DataNode parent = tree.getNode(path.substring(0, path.lastIndexOf('/')));
        return tree.getNode(path) != null && parent != null && parent.stat.getCzxid() > zxid(snapshot)
                && path.matches(".*/_c_[^/]*[0-9]{10}|.*/claims/[^/]+");
    }

    /** Returns whether a path lacks only the sequence numbers of its last children, which an omission causes too. */
    private static boolean repeatsNumbers(String found, String expected) {
        return found != null && expected != null
                && found.replaceFirst("cversion \\d+", "").equals(expected.replaceFirst("cversion \\d+", ""))
                && cversion(found) < cversion(expected);
    }

    private static int cversion(String description) {
        return Integer.parseInt(description.replaceFirst(".*cversion (\\d+).*", "$1"));
    }

    /** Checks this many snapshots, because the server may have stopped during a later one. */
    private boolean check(int count) throws Exception {
        List<File> snapshots = Util.sortDataDir(
                new File(data, "version-2").listFiles((parent, name) -> name.startsWith("snapshot.")), "snapshot", true);
        // The first snapshot is that of the empty server.
        Map<String, String> expected = describe(load(snapshots.get(0)), "/", new TreeMap<>());
        int unloadable = 0;
        int differing = 0;
        int omissions = 0;
        int repeats = 0;
        for (File snapshot : snapshots.subList(1, count + 1)) {
            DataTree tree;
            try {
                tree = load(snapshot);
            } catch (Exception failure) {
                System.out.println(snapshot.getName() + " does not load: " + failure.getMessage());
                unloadable++;
                continue;
            }
            Map<String, String> found = describe(tree, "/", new TreeMap<>());
            // An omitted znode is compared like any other.
            for (String path : expected.keySet()) {
                if (!found.containsKey(path) && isKnownOmission(path, tree, snapshot)) {
                    found.put(path, describe(tree, tree.getNode(path)));
                    omissions++;
                }
            }
            TreeSet<String> paths = new TreeSet<>(expected.keySet());
            paths.addAll(found.keySet());
            paths.removeIf(path -> String.valueOf(expected.get(path)).equals(String.valueOf(found.get(path))));
            int differences = paths.size();
            paths.removeIf(path -> repeatsNumbers(found.get(path), expected.get(path)));
            repeats += differences - paths.size();
            differing += paths.isEmpty() ? 0 : 1;
            paths.stream().limit(5).forEach(path -> System.out.println(
                    snapshot.getName() + " differs at " + path + ": " + found.get(path) + " instead of " + expected.get(path)));
        }
        System.out.printf("%d snapshots of %d znodes: %d do not load, %d differ; %d omissions, %d paths repeat numbers%n",
                count, expected.size(), unloadable, differing, omissions, repeats);
        return unloadable + differing == 0;
    }

    public static void main(String[] arguments) throws Exception {
        // Otherwise the server logs a digest mismatch for each omission, including those that the log later undoes.
        System.setProperty("log4j2.level", "OFF");
        System.exit(new LoadSnapshots(new File(arguments[0]).getAbsoluteFile()).check(Integer.parseInt(arguments[1])) ? 0 : 1);
    }
}
