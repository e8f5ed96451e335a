using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Reports the processes that cannot join the cluster. Reads their heartbeats from the database, so the leader need not be reachable.</summary>
internal static class ClusterFindings
{
    /// <summary>The name of the check.</summary>
    public const string Name = "cluster";

    /// <summary>Returns the join problem of a process that does not listen for other processes, or null if the process listens.</summary>
    public static string? ValidateListen(DatabaseOptions database) =>
        database.Listen is null ? "The process was started with --cluster-listen off. Remove that setting to share the work." : null;

    /// <summary>Returns a warning for each process that has a problem, or nothing if the peer is not a cluster.</summary>
    public static async Task<IEnumerable<Finding?>> CheckAsync(DatabaseOptions? database, CancellationToken cancellationToken)
    {
        if (database?.Cluster is null)
        {
            return [];
        }

        try
        {
            var processes = await ProcessInfo.ListAsync(database.Url, cancellationToken);
            return processes.Select(ToFinding);
        }
        catch (DatabaseException e)
        {
            return [Findings.Broken(Name, e.Message, "Make the database available.")];
        }
    }

    private static Finding? ToFinding(ProcessInfo process)
    {
        var name = $"Process {process.ProcessId} on {process.Host}";
        if (process.IsUnresponsive)
        {
            var silence = $"{name} has sent no heartbeat for {process.HeartbeatAge.TotalSeconds:0} s.";
            return Findings.Warning(Name, silence, "Check that the process is running and can reach the database.");
        }

        if (process.JoinProblem is not { } problem)
        {
            return null;
        }

        var cause = Findings.FromMessage(Name, problem, "Check the log of that process.");
        var failure = process.IsLeader ? "cannot accept members" : "cannot join the cluster";
        return Findings.Warning(Name, $"{name} {failure}. {cause.Problem}", cause.Remedy);
    }
}
