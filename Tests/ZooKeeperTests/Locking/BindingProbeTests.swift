import TestSupport
import Testing

@testable import _ZooKeeperMutex

@Suite(.lightweight) struct BindingProbeTests {
    @Test func thisRuntimeRevealsChildTasks() {
        #expect(TaskLocalBinding.identifiesTaskTree)
    }

    @Test func lookupThatFindsNoBindingIsRejected() {
        #expect(!BindingProbe.verify { _ in nil })
    }

    /// With such a runtime, an unstructured task could share a stripe and outlive its lease.
    @Test func bindingThatUnstructuredTasksShareIsRejected() {
        #expect(!BindingProbe.verify { _ in TaskLocalBinding(address: 1) })
    }

    @Test func bindingThatChildTasksCopyIsRejected() {
        let lookups = Counter()
        #expect(!BindingProbe.verify { _ in TaskLocalBinding(address: UInt(lookups.add())) })
    }
}
