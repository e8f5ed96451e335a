using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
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
    [InlineData(false, 180)]
    [InlineData(true, 180)]
    [InlineData(false, 0)]
    public async Task Newer_note_outranks_its_contradiction_but_not_a_note_on_another_subject(bool hasModel, int days)
    {
        const string Europe = "The Europe cluster has 12 machines.";
        var peer = await Network.StartAsync("ada", o => hasModel ? o with { Learning = o.Learning with { Embedder = OnnxModel.Default } } : o);
        await StoreAsync(peer, Pairs.Select(pair => pair.Old).Append(Europe));
        peer.Clock.Skip(TimeSpan.FromDays(days, seconds: 1));
        await StoreAsync(peer, Pairs.Select(pair => pair.New).Append("The Asia cluster has 4 machines."));

        var cases = Pairs.Select(pair => (pair.Query, Best: pair.New)).Append((Query: "Europe cluster machines", Best: Europe));
        await Assert.AllAsync(cases, async expected =>
        {
            Assert.Equal(expected.Best, (await peer.CallAsync(new MemoryRecall(expected.Query, Limit: 1)))[0].Content);
            Assert.Equal(expected.Best, (await peer.CallAsync(new LearningRecall(expected.Query)))[0].Text);
        });
    }

    [Fact]
    public async Task Reworded_correction_outranks_a_repeated_note_but_a_similar_note_does_not()
    {
        (string Query, string Old, string New, bool IsCorrection)[] cases =
        [
            ("who owns the billing service", "Maria owns the billing service.", "Tom took over billing from Maria.", true),
            ("how long are logs retained", "Logs are retained for 30 days.", "Logs are kept for 400 days.", true),
            ("where does Priya live", "Priya lives in Berlin.", "Priya moved to Madrid.", true),
            ("is dark mode enabled", "Dark mode is enabled for all users.", "Dark mode is disabled for all users.", true),
            ("sandbox Redis port", "The sandbox Redis listens on port 6379.", "The production Redis now listens on port 6380.", false),
            ("webhook retry count", "Webhooks are retried five times.", "Webhooks are signed with HMAC.", false),
            ("gateway read timeout", "The gateway read timeout is 30 seconds.", "The gateway write timeout is 60 seconds.", false),
            ("payroll date", "The payroll date is the 25th.", "What is the payroll date for interns?", false),
            ("shard 3 host", "Shard 3 is on the host orion.", "Shard 4 is on the host vega.", false),
        ];
        var peer = await Network.StartAsync("ada", o => o with { Learning = o.Learning with { Embedder = OnnxModel.Default } });
        await StoreAsync(peer, cases.SelectMany(pair => new[] { pair.Old, pair.Old }));
        await StoreAsync(peer, cases.Select(pair => pair.New));
        await peer.Get<VectorStore>().EmbedPendingAsync();

        await Assert.AllAsync(cases, async pair =>
        {
            var best = pair.IsCorrection ? pair.New : pair.Old;
            Assert.Equal(best, (await peer.CallAsync(new MemoryRecall(pair.Query, Limit: 1)))[0].Content);
            Assert.Equal(best, (await peer.CallAsync(new LearningRecall(pair.Query)))[0].Text);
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
