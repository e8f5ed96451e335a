using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the order of notes that contradict each other without a declared replacement.</summary>
[ThoroughClass]
public sealed class NoteVersionsTests : RealTimeTest
{
    private static readonly (string Query, string Old, string New)[] Pairs =
    [
        (
            "staging database port",
            "The staging database listens on port 5432.",
            "After the move to the pooler last week, the staging database listens on port 6543 instead."
        ),
        (
            "which package manager do we use",
            "We use npm as the package manager.",
            "The package manager is now pnpm, because installs in the monorepo were too slow."
        ),
        ("when are releases cut", "Releases are cut on Fridays.", "Releases are no longer cut on Fridays, but on Tuesday mornings."),
        (
            "who owns the billing service",
            "Maria owns the billing service.",
            "Since the reorganization, the billing service is owned by Tom and the platform group."
        ),
        ("API rate limit", "The API rate limit is 100 requests per minute.", "We raised the rate limit of the API to 500 requests per minute for all plans."),
        ("default branch", "The default branch is master.", "The default branch was renamed to main in every repository."),
        ("how long are logs retained", "Logs are retained for 30 days.", "Legal requires that logs are retained for 400 days from now on."),
        ("Node version", "The Node version is 18.", "All services were upgraded and need Node version 22 or later."),
        ("where are secrets stored", "Secrets are stored in Vault.", "Secrets are not stored in Vault any more; they live in the cloud provider's key store."),
        ("customer refund window", "The customer refund window is 14 days.", "Customers now get a refund window of 30 days, counted from delivery."),
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Newer_note_outranks_its_contradiction_but_not_a_note_on_another_subject(bool hasModel)
    {
        const string Europe = "The Europe cluster has 12 machines.";
        var peer = await Network.StartAsync("ada", o => hasModel ? o with { Learning = o.Learning with { Embedder = OnnxModel.Default } } : o);
        await StoreAsync(peer, Pairs.Select(pair => pair.Old).Append(Europe));
        peer.Clock.Skip(TimeSpan.FromDays(180));
        await StoreAsync(peer, Pairs.Select(pair => pair.New).Append("The Asia cluster has 4 machines."));

        var cases = Pairs.Select(pair => (pair.Query, Best: pair.New)).Append((Query: "Europe cluster machines", Best: Europe));
        await Assert.AllAsync(cases, async expected =>
        {
            Assert.Equal(expected.Best, (await peer.CallAsync(new MemoryRecall(expected.Query, Limit: 1)))[0].Content);
            Assert.Equal(expected.Best, (await peer.CallAsync(new LearningRecall(expected.Query)))[0].Text);
        });
    }

    private static async Task StoreAsync(TestPeer peer, IEnumerable<string> notes)
    {
        foreach (var note in notes)
        {
            await peer.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(note)));
        }
    }
}
