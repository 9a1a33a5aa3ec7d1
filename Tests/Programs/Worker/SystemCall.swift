import Glibc

/// The number of a Linux system call.
enum SystemCall: Int {
    #if arch(x86_64)
    case prctl = 157
    case seccomp = 317
    case timerSettime = 223
    case timerDelete = 226
    #else
    case prctl = 167
    case seccomp = 277
    case timerSettime = 110
    case timerDelete = 111
    #endif

    /// A `sock_filter` of the kernel.
    private struct Instruction {
        var code: UInt16
        var jumpIfTrue: UInt8 = 0
        var jumpIfFalse: UInt8 = 0
        var operand: UInt32
    }

    /// Makes this call fail with `EPERM` on all threads of the process, as a container's seccomp profile can.
    func deny() {
        let loadNumber = Instruction(code: 0x20, operand: 0)
        let skipUnlessEqual = Instruction(code: 0x15, jumpIfFalse: 1, operand: UInt32(rawValue))
        let fail = Instruction(code: 0x06, operand: 0x0005_0000 | UInt32(EPERM))
        let allow = Instruction(code: 0x06, operand: 0x7fff_0000)
        let (noNewPrivileges, setFilter, allThreads) = (38, 1, 1)

        Self.prctl.perform(noNewPrivileges, 1, 0)
        [loadNumber, skipUnlessEqual, fail, allow].withUnsafeBufferPointer { filter in
            [filter.count, Int(bitPattern: filter.baseAddress)].withUnsafeBytes { program in
                Self.seccomp.perform(setFilter, allThreads, Int(bitPattern: program.baseAddress))
            }
        }
    }

    private func perform(_ first: Int, _ second: Int, _ third: Int) {
        typealias Function = @convention(c) (Int, Int, Int, Int, Int, Int) -> Int
        let syscall = unsafeBitCast(dlsym(nil, "syscall"), to: Function.self)
        guard syscall(rawValue, first, second, third, 0, 0) != 0 else { return }
        perror("\(self)")
        exit(70)
    }
}
