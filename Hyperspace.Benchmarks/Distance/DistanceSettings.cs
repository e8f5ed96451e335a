namespace Hyperspace.Benchmarks.Distance;

/// <summary>The settings of one run of the distance benchmark.</summary>
/// <param name="Build">The program to measure, or null for this build.</param>
/// <param name="Baseline">The program of the baseline build, or null to skip the baseline.</param>
/// <param name="RoundTripsMs">The round-trip times of the link in milliseconds, in ascending order.</param>
/// <param name="IdleWindow">The time during which idle traffic is counted.</param>
/// <param name="Peers">The number of peers in the workload part.</param>
/// <param name="Logs">The folder that receives the peers' logs and the packet traces, or null to keep neither.</param>
internal sealed record DistanceSettings(string? Build, string? Baseline, IReadOnlyList<int> RoundTripsMs, TimeSpan IdleWindow, int Peers, DirectoryInfo? Logs);
