/// The formats that every later release must read, each with the commit that introduced it.
enum StoredFormat: String, CaseIterable {
    case format1 = "ab52edc2"
    case permitReserves = "60ab6249"
    case keyPathsAndJobRecords = "90086cbb"
    case jobControlAndHistory = "cc507da0"
    case stoppedRunsAndCron = "0f206cfb"
    case jobsOnRequest = "7f49e872"
    case escapedItemsAndSupersededResults = "8de27005"
    case renewalsPermitChangesAndSessionFiles = "f3f0b71c"
    case aclAnchors = "e05ffc9c"
    case fingerprintsAndJitter = "01773b7e"
    case witnesses = "e542b8c6"
    case markedContainers = "afdee026"
    case unstoredResults = "67a7b548"
    case linksAndCommandLines = "ff1698bf"
    case exactCommandsAndEarlierPauses = "72612d0d"
    case startRecordsAndSweeps = "a0ee928d"
    case startRecordsOfTheirOwnKind = "52552aa1"
    case shardAssignments = "882bc21d"
    case jobSets = "9c5b34fa"

    /// Checks everything that the commit's scenario has stored.
    func check(_ stored: RestoredFixture) async throws {
        switch self {
        case .format1:
            try await stored.checkLock()
            try await stored.checkReadWriteLock()
            try await stored.checkSemaphore()
            try await stored.checkMultiLock()
            try await stored.checkStripedLock()
            try await stored.checkElection()
            try await stored.checkBatch()
            try await stored.checkValues()
            try await stored.checkSharedFailure()
            try await stored.checkInvalidation()
        case .permitReserves:
            try await stored.checkReserve()
        case .keyPathsAndJobRecords:
            try await stored.checkKeyPaths()
            try await stored.checkNestedLocks()
            try await stored.checkChangedPermits()
            try await stored.checkChangedStripes()
            try await stored.checkSucceededJob()
            try await stored.checkFailedJob()
            try await stored.checkRunningJob()
        case .jobControlAndHistory:
            try await stored.checkPausedJob()
            try await stored.checkCancelledJob()
            try await stored.checkRescheduledJob()
        case .stoppedRunsAndCron:
            try await stored.checkStoppedJob()
            try await stored.checkStoppableJob()
            try await stored.checkResumedJob()
            try await stored.checkExternalJob()
        case .jobsOnRequest:
            try await stored.checkJobOnRequest()
        case .escapedItemsAndSupersededResults:
            try await stored.checkEscapedItems()
            try await stored.checkSupersededResult()
        case .renewalsPermitChangesAndSessionFiles:
            try await stored.checkRenewedPath()
            try await stored.checkRenewalMarker()
            try await stored.checkRecursiveChange()
            try await stored.checkIdentifiedJob()
            try await stored.checkSessionFile()
        case .aclAnchors:
            try await stored.checkKeyAnchor()
            try await stored.checkResultAnchor()
        case .fingerprintsAndJitter:
            try await stored.checkFingerprints()
            try await stored.checkJitter()
        case .witnesses:
            try await stored.checkWitnesses()
        case .markedContainers:
            try await stored.checkKeptPath()
            try await stored.checkMarkedContainers()
        case .unstoredResults:
            try await stored.checkUnstoredResult()
        case .linksAndCommandLines:
            try await stored.checkLinkedQueues()
            try await stored.checkCommandLine()
        case .exactCommandsAndEarlierPauses:
            try await stored.checkExactCommands()
            try await stored.checkEarlierPause()
        case .startRecordsAndSweeps:
            try await stored.checkStartRecord()
            try await stored.checkResultStore()
        case .jobSets: try await stored.checkJobSet()
        case .shardAssignments: try await stored.checkShards()
        case .startRecordsOfTheirOwnKind: try await stored.checkStartRecord()
        }
    }
}
