#if Tools && canImport(Glibc)
/// The scripts that a ``Guardian`` runs. `$1` is the directory that it guards.
enum GuardianScript {
    /// Creates the directory, prints `ready`, waits for end-of-file on standard input, and then cleans up.
    ///
    /// Standard input reaches end-of-file when the owning process closes the pipe or dies from any signal.
    static let watchdog = """
        trap '' HUP INT QUIT TERM PIPE
        directory=$1
        mkdir -m 700 -- "$directory" || exit 1
        echo ready
        exec >/dev/null 2>&1
        while read -r line; do :; done
        \(cleanUpCommands)
        """

    /// Only cleans up. Used when a guardian has been killed.
    static let cleanUpOnly = """
        trap '' HUP INT QUIT TERM PIPE
        directory=$1
        \(cleanUpCommands)
        """

    // The directory is renamed first to avoid a race with the launcher, which writes its PID and then checks that the
    // directory still has its original name. Either the launcher notices the rename and aborts, or the loop below finds
    // the PID. Comparing the working directory confirms that the PID has not been reused by another process. A server
    // that was still starting may recreate the original directory before it is killed, so both names are removed.
    private static let cleanUpCommands = """
        gone=$directory.gone
        [ -e "$directory" ] || directory=$gone
        mv -- "$directory" "$gone" 2>/dev/null || gone=$directory
        for file in "$gone"/*.pid; do
            [ -e "$file" ] || continue
            read -r pid <"$file"
            tries=0
            while [ -n "$pid" ] && [ "/proc/$pid/cwd" -ef "$gone" ] && [ "$tries" -lt 200 ]; do
                kill -9 "$pid"
                tries=$((tries + 1))
                sleep 0.05
            done
        done
        tries=0
        until rm -rf -- "$gone" "$1" || [ "$tries" -ge 20 ]; do
            tries=$((tries + 1))
            sleep 0.1
        done
        """
}
#endif
