using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>Calls <c>doctor</c>. After a recovery, it may report only the lasting conditions that the workload has caused.</summary>
internal sealed class DoctorModel(Workload workload) : IWorkloadModel
{
    public int Weight => 1;

    public Task RunAsync(TestPeer peer, Random random) => workload.TryAsync(peer, new NodeDiagnose(), "");

    public async IAsyncEnumerable<string> CheckAsync()
    {
        foreach (var peer in workload.Network.Peers)
        {
            foreach (var finding in (await peer.CallAsync(new NodeDiagnose())).Findings.Where(finding => !IsExpected(peer, finding)))
            {
                yield return $"Doctor: {peer} reports {finding}.";
            }
        }
    }

    private bool IsExpected(TestPeer peer, Finding finding) =>
        finding.Part switch
        {
            "clock" => workload.Network.Peers.Any(other => other.Clock.Skew != TimeSpan.Zero),
            "circles" => !workload.Members.Expected.Contains(peer) || workload.Disasters.HasRestored,
            "journals" => workload.Disasters.HasRestored,
            _ => false,
        };
}
