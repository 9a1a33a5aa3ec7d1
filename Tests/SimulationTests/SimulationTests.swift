import TestSupport
import Testing

/// Runs the production queue machine and lease renewal in a simulation. Timing, network behaviour and faults are
/// either derived from a seed or explored exhaustively.
///
/// The tests run serially because each one uses all the threads available to the simulation.
@Suite(.serialized, .cpuBound) struct SimulationTests {}
