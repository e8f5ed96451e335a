using System.Globalization;

namespace Hyperspace.Benchmarks.Simulation.Network;

/// <summary>Simulates the script of <c>distance --only workload</c>, to compare the byte counts with those of real processes.</summary>
internal static class WorkloadReplay
{
    private const int StepMs = 2500;
    private const int SettleMs = 20_000;

    /// <summary>Returns a Markdown row with the mean kilobytes that a peer receives while joining, searching, calling and recording runs.</summary>
    public static string Run(int count, int seed)
    {
        var internet = new SimulatedInternet(seed);
        var workload = new PeerWorkload(internet, new IndexDriver(internet));
        internet.OnIdentified = workload.OnIdentified;
        var (peers, sellerCount) = (internet.Peers, Math.Max(2, count / 10));
        for (var i = 0; i < count; i++)
        {
            var peer = internet.Add(isServer: true, IndexBehavior.Honest);
            if (i >= count - sellerCount)
            {
                workload.CreateTools(peer);
            }

            workload.Join(peer, peers[0]);
            internet.Time.Run(StepMs);
        }

        List<double> totals = [0, Settle()];
        RunPhase(20, (peer, seller, i) => workload.Search(peer, seller, seller.Tools[i / 2], _ => { }));
        RunPhase(10, (peer, seller, i) => workload.Call(peer, seller, seller.Tools[i / 2]));
        RunPhase(10, (peer, _, i) => workload.Run(peer, i % 3));
        var phases = totals.Zip(totals.Skip(1), (before, after) => after - before).Append(totals[^1]);
        return $"| {count} | {string.Join(" | ", phases.Select(bytes => (bytes / 1000).ToString("#,0", CultureInfo.InvariantCulture)))} |";

        void RunPhase(int steps, Action<SimulatedPeer, SimulatedPeer, int> step)
        {
            for (var i = 0; i < steps; i++)
            {
                foreach (var peer in peers)
                {
                    var sellers = peers.FindAll(other => other != peer && other.Tools.Count > 0);
                    step(peer, sellers[(peer.Number + i) % sellers.Count], i);
                }

                internet.Time.Run(StepMs);
            }

            totals.Add(Settle());
        }

        double Settle()
        {
            internet.Time.Run(SettleMs);
            return peers.Average(peer => peer.Received.Sum());
        }
    }
}
