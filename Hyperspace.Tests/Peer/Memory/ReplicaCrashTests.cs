using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Memory;

/// <summary>
/// Tests that an acknowledged note survives an immediate kill -9 of any peer. The <c>memory --only kill</c> benchmark repeats this scenario many times.
/// </summary>
public sealed class ReplicaCrashTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-killed-holder-");
    private readonly List<ChildPeer> _peers = [];

    public async Task InitializeAsync()
    {
        for (var i = 0; i < 4; i++)
        {
            _peers.Add(
                await ChildPeer.StartAsync(
                    new ChildPeerOptions($"peer{i}", Path.Combine(_directory.FullName, $"peer{i}"), Bootstrap: _peers.FirstOrDefault()?.Listen),
                    CancellationToken.None
                )
            );
        }
    }

    public async Task DisposeAsync()
    {
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Acknowledged_notes_survive_killing_the_author_and_then_another_peer()
    {
        await Eventually.TrueAsync(
            async () => (await Task.WhenAll(_peers.Select(peer => peer.Api.CallAsync("memory.status")))).All(s => s!["holders"]!.GetValue<int>() == 4),
            what: "every peer has discovered all replica peers"
        );
        var stored = await Task.WhenAll(
            Enumerable
                .Range(0, 8)
                .Select(i =>
                    _peers[0]
                        .Api.CallAsync(
                            "memory.store",
                            new JsonObject
                            {
                                ["content"] = $"The word of the day is zebra{i}.",
                                ["audience"] = "public",
                                ["sessionId"] = $"s{i}",
                            }
                        )
                )
        );
        _peers[0].Kill();
        Assert.All(stored, note => Assert.InRange(note!["copies"]!.GetValue<int>() + note["publicCopies"]!.GetValue<int>(), 3, 4));
        await FindAllAsync();
        _peers[1].Kill();
        await FindAllAsync();
    }

    private async Task FindAllAsync()
    {
        for (var i = 0; i < 8; i++)
        {
            var question = new JsonObject { ["query"] = $"zebra{i}", ["scope"] = "network" };
            Assert.Single((await _peers[3].Api.CallAsync("memory.recall", question))!.AsArray());
        }
    }
}
