using System.Diagnostics;
using Hyperspace.Tests.Clusters;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>Silently drops the packets of the connections between one process and the others. Buyers and the database stay reachable. Needs root.</summary>
internal static class NetworkPartition
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(10);

    public static async Task IsolateAsync(int process, IEnumerable<int> cluster)
    {
        using var listing = Process.Start(new ProcessStartInfo("ss", "-tnpH") { RedirectStandardOutput = true })!;
        var sockets = (await listing.StandardOutput.ReadToEndAsync()).Split('\n');
        var others = cluster.Where(other => other != process).SelectMany(GetConnections).ToHashSet();
        var links = GetConnections(process)
            .Where(link => others.Contains((link.To, link.From)))
            .SelectMany(link => new[] { link, (link.To, link.From) })
            .ToList();
        if (links.Count == 0)
        {
            throw new InvalidOperationException($"Process {process} has no connection to the cluster, so there is nothing to cut.");
        }

        await ChangeRulesAsync("-A");
        await Task.Delay(Duration);
        await ChangeRulesAsync("-D");

        IEnumerable<(string From, string To)> GetConnections(int owner) =>
            from socket in sockets
            where socket.Contains($"pid={owner},", StringComparison.Ordinal)
            let columns = socket.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            select (columns[3].Split(':')[^1], columns[4].Split(':')[^1]);

        async Task ChangeRulesAsync(string change)
        {
            foreach (var (from, to) in links)
            {
                await LocalPostgres.RunAsync("iptables", change, "INPUT", "-i", "lo", "-p", "tcp", "--sport", from, "--dport", to, "-j", "DROP");
            }
        }
    }
}
