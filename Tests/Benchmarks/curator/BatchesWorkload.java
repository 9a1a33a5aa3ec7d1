import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.api.transaction.CuratorOp;
import org.apache.curator.framework.api.transaction.TransactionOp;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/** One worker for each session claims and finishes batches, with one pipelined transaction for each step of an item. */
final class BatchesWorkload {
    private final String parent;
    private final int workers;
    private final int batchSize;
    private final boolean hasOwnRows;
    /** Stands in for the application's database. */
    private final boolean[] isFinished;

    BatchesWorkload(JsonNode request) {
        parent = request.path("path").asText();
        workers = request.path("sessions").asInt(8);
        batchSize = request.path("batch_size").asInt(1);
        hasOwnRows = request.path("has_own_rows").asBoolean(false);
        isFinished = new boolean[request.path("count").asInt(1)];
    }

    Object perform(CuratorContender contender) throws Exception {
        contender.session(workers - 1);
        for (String folder : List.of("/claims", "/attempts")) {
            contender.session(0).create().creatingParentsIfNeeded().forPath(parent + folder);
        }
        GrantLog log = new GrantLog(1, 0);
        CountDownLatch done = new CountDownLatch(workers);
        long begin = System.nanoTime();
        for (int index = 0; index < workers; index++) {
            int worker = index;
            CuratorFramework session = contender.session(worker);
            log.run(done, () -> {
                for (List<Integer> rows = candidates(worker); !rows.isEmpty(); rows = candidates(worker)) {
                    List<Integer> claimed = claim(session, rows);
                    finish(claimed);
                    release(session, claimed);
                }
            });
        }
        done.await();
        long elapsed = System.nanoTime() - begin;
        return Map.of("grants", isFinished.length - unfinished(isFinished.length, 0).size(), "elapsed_ns", elapsed);
    }

    private List<Integer> candidates(int worker) {
        if (hasOwnRows) {
            return unfinished(2 * batchSize, worker * isFinished.length / workers);
        }
        List<Integer> rows = unfinished(2 * batchSize * workers, 0);
        Collections.shuffle(rows);
        return rows;
    }

    /** Returns the next unfinished rows, and continues with the first row after the last. */
    private synchronized List<Integer> unfinished(int limit, int start) {
        List<Integer> rows = new ArrayList<>();
        for (int offset = 0; offset < isFinished.length && rows.size() < limit; offset++) {
            int row = (start + offset) % isFinished.length;
            if (!isFinished[row]) {
                rows.add(row);
            }
        }
        return rows;
    }

    private synchronized void finish(List<Integer> rows) {
        rows.forEach(row -> isFinished[row] = true);
    }

    /** Requests as many rows at a time as are still needed. No worker fails, so no row has an earlier record. */
    private List<Integer> claim(CuratorFramework session, List<Integer> rows) throws Exception {
        List<Integer> claimed = new ArrayList<>();
        TransactionOp op = session.transactionOp();
        int next = 0;
        while (next < rows.size() && claimed.size() < batchSize) {
            List<Integer> round = rows.subList(next, Math.min(rows.size(), next + batchSize - claimed.size()));
            List<CompletableFuture<KeeperException.Code>> responses = new ArrayList<>();
            for (int row : round) {
                responses.add(commit(
                        session,
                        op.create().withMode(CreateMode.EPHEMERAL).forPath(parent + "/claims/" + row),
                        op.create().forPath(parent + "/attempts/" + row),
                        // Only the response to a set has the zxid, which is the fencing token.
                        op.setData().forPath(parent + "/attempts/" + row)));
            }
            for (int index = 0; index < round.size(); index++) {
                KeeperException.Code code = responses.get(index).get();
                if (code == KeeperException.Code.OK) {
                    claimed.add(round.get(index));
                } else if (code != KeeperException.Code.NODEEXISTS) {
                    throw KeeperException.create(code);
                }
            }
            next += round.size();
        }
        return claimed;
    }

    private void release(CuratorFramework session, List<Integer> rows) throws Exception {
        TransactionOp op = session.transactionOp();
        List<CompletableFuture<KeeperException.Code>> responses = new ArrayList<>();
        for (int row : rows) {
            responses.add(commit(
                    session,
                    op.delete().withVersion(1).forPath(parent + "/attempts/" + row),
                    op.delete().forPath(parent + "/claims/" + row)));
        }
        for (CompletableFuture<KeeperException.Code> response : responses) {
            if (response.get() != KeeperException.Code.OK) {
                throw KeeperException.create(response.get());
            }
        }
    }

    private static CompletableFuture<KeeperException.Code> commit(CuratorFramework session, CuratorOp... operations)
            throws Exception {
        CompletableFuture<KeeperException.Code> response = new CompletableFuture<>();
        session.transaction()
                .inBackground((client, event) -> response.complete(KeeperException.Code.get(event.getResultCode())))
                .forOperations(operations);
        return response;
    }
}
