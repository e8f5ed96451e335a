using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Reads the state of a peer's processes from their heartbeats in the database.</summary>
internal static class ProcessReport
{
    /// <summary>Returns the processes that use a database.</summary>
    /// <exception cref="DatabaseException">The database is unavailable.</exception>
    public static async Task<IReadOnlyList<ClusterProcess>> ListAsync(DatabaseOptions database, CancellationToken cancellationToken)
    {
        var processes = await ProcessInfo.ListAsync(database.Url, cancellationToken);
        return [.. processes.Select(p => new ClusterProcess(GetState(p), p.Host, p.ProcessId, p.Address, p.InFlightCallCount, p.ServedCallCount, p.Since))];
    }

    private static string GetState(ProcessInfo process) =>
        process switch
        {
            { IsUnresponsive: true } => "unresponsive",
            { IsLeader: true } => "leader",
            { IsMember: true } => "member",
            _ => "follower",
        };
}
