using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>
/// Lets coding agents write without naming an audience, while people list repositories and remotes change. Text from a repository that nobody has tried to
/// list gets a marker that only its author may have, which <see cref="AudienceModel"/> checks.
/// </summary>
internal sealed class RepositoryModel(Workload workload) : IWorkloadModel, IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("hyperspace-repositories-");
    private readonly HashSet<string> _listed = [];

    public int Weight => 4;

    public void Dispose() => _root.Delete(recursive: true);

    public IAsyncEnumerable<string> CheckAsync() => AsyncEnumerable.Empty<string>();

    public async Task RunAsync(TestPeer peer, Random random)
    {
        var name = random.Pick(["shop", "shop", "jobs", "jobs", ""]);
        var organization = random.Pick(["acme", "acme", "moved", "personal"]);
        var folder = name == "" ? _root.FullName : SetRemote(peer, name, organization);
        var isTeamWork = name == "shop" && organization != "personal";
        if (isTeamWork && (_listed.Add(folder) || random.Next(4) == 0))
        {
            await workload.TryAsync(peer, new CircleAddRepository(folder), name);
        }

        var marker = isTeamWork ? workload.Audiences.MarkForCircle(peer) : workload.Audiences.MarkFor(peer);
        try
        {
            var audience = await WriteAsync(new TestCaller(peer, "agent", folder), $"Check {marker} first.", random);
            workload.Network.History.Add($"{peer}'s agent wrote {marker} in '{organization}/{name}' for {audience}");
        }
        catch (Exception e) when (e is CommandException || (e is InvalidOperationException && !peer.IsRunning))
        {
            workload.Network.History.Add($"{peer}'s agent failed to write {marker} in '{organization}/{name}': {e.Message}");
        }
    }

    private static async Task<string> WriteAsync(TestCaller agent, string text, Random random) =>
        random.Next(3) switch
        {
            0 => (await agent.CallAsync(new LessonsAdd(text))).Audience,
            1 => (await agent.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(text), Shared: true))).Audience,
            _ => (await agent.CallAsync(new SelfImprovingRecordTrajectory("general", [new("step")], 1, JsonSerializer.SerializeToElement(text)))).Audience,
        };

    // The files of a shallow clone suffice, and the peer starts no git process for one.
    private string SetRemote(TestPeer peer, string name, string organization)
    {
        var git = _root.CreateSubdirectory(Path.Combine(peer.Name, name, ".git"));
        if (git.GetFiles() is [])
        {
            File.WriteAllText(Path.Combine(git.FullName, "description"), "");
            File.WriteAllText(Path.Combine(git.FullName, "shallow"), "");
        }

        File.WriteAllText(Path.Combine(git.FullName, "config"), $"[remote \"origin\"]\nurl = git@example.com:{organization}/{name}");
        return git.Parent!.FullName;
    }
}
