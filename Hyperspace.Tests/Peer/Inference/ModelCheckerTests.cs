using System.Collections.Concurrent;
using System.Text;
using System.Threading.Channels;
using Hyperspace.Actors.Inference.Checks;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Reputation;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests the choice of the reference, and the cost of checks. A seller's ID is its relation followed by its model's top token.</summary>
public sealed class ModelCheckerTests
{
    private readonly Channel<ReputationCommands.ModelChecked> _reports = Channel.CreateUnbounded<ReputationCommands.ModelChecked>();
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData("Own-a Circle-a", null, CheckVerdict.Passed, 16)]
    [InlineData("Own-a Circle-b", null, CheckVerdict.Failed, 16)]
    [InlineData("Circle-a Stranger-b", null, CheckVerdict.Failed, 16)]
    [InlineData("Circle-a Circle-b", null, CheckVerdict.Inconclusive, 16)]
    [InlineData("Circle-a Circle-b", "Circle-a", CheckVerdict.Failed, 16)]
    [InlineData("Stranger-a Stranger-b", null, CheckVerdict.Inconclusive, 0)]
    [InlineData("Own-a Stranger-none", null, CheckVerdict.Inconclusive, 16)]
    [InlineData("Own-none Stranger-a", null, CheckVerdict.Inconclusive, 8)]
    [InlineData("Own-a Stranger-down", null, CheckVerdict.Inconclusive, 1)]
    public async Task Only_a_comparison_with_a_more_trusted_seller_counts_against_a_seller(string ids, string? reference, CheckVerdict expected, int cost)
    {
        var sellers = new Sellers(ids.Split(' '));

        var result = Assert.Single((await CreateChecker(sellers).CheckAsync("m", ids.Split(' ')[1], reference, CancellationToken.None)).Value!);

        Assert.Equal((expected, (ulong)cost), (result.Verdict, result.CostMicro));
        _reports.Reader.TryRead(out var report);
        Assert.Equal(expected == CheckVerdict.Inconclusive ? null : new(result.Seller, "m", expected == CheckVerdict.Passed), report);
    }

    [Fact]
    public async Task Stranger_is_rejected_as_the_reference()
    {
        var reply = await CreateChecker(new Sellers("Circle-a", "Stranger-b")).CheckAsync("m", null, "Stranger-b", CancellationToken.None);

        Assert.Equal(ErrorCodes.InvalidParams, reply.Refusal?.Code);
    }

    [Fact]
    public async Task Background_checks_are_limited_to_one_per_interval_and_send_varied_prompts_without_user_text()
    {
        var sellers = new Sellers("Own-a", "Stranger-b");
        using var inference = new SpotCheckedInference(sellers, CreateChecker(sellers), rate: 1, "Own-a", new Random(1), _time, NullLogger.Instance);
        for (var round = 0; round < 2; round++)
        {
            foreach (var seller in (string[])["Own-a", "Stranger-b", "Stranger-b", "Stranger-b"])
            {
                await inference.ChatAsync(TestModels.Chat("m", "diary"), new InferenceOptions { Seller = seller }, CancellationToken.None).ToListAsync();
            }

            Assert.Equal(new("Stranger-b", "m", false), await _reports.Reader.ReadAsync().AsTask().WaitAsync(HangGuard.Timeout));
            _time.Advance(CheckLimits.MinInterval);
        }

        var probes = sellers.Bodies.Where(body => body.Contains("logprobs", StringComparison.Ordinal)).ToList();
        Assert.Equal((4 * CheckLimits.Probes, 2 * CheckLimits.Probes), (probes.Count, probes.Distinct().Count()));
        Assert.DoesNotContain(probes, body => body.Contains("diary", StringComparison.Ordinal));
    }

    private ModelChecker CreateChecker(Sellers sellers) => new(sellers, report => _reports.Writer.TryWrite(report), new Random(1), _time);

    private sealed class Sellers(params string[] ids) : IInference
    {
        public ConcurrentQueue<string> Bodies { get; } = new();

        public Task<IReadOnlyList<ModelListing>> ListAsync(ProjectScope scope, CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyList<ModelListing>>([
                .. ids.Select(id => new ModelListing("m", id, Enum.Parse<SellerRelation>(id.Split('-')[0]), default, ModelFeatures.Chat, 0)),
            ]);

        public IAsyncEnumerable<ChatEvent> ChatAsync(ChatRequest request, InferenceOptions options, CancellationToken cancellationToken)
        {
            Bodies.Enqueue(Encoding.UTF8.GetString(request.Body.Span));
            var token = options.Seller!.Split('-')[1];
            var logprobs = token == "none" ? null : $$"""[{"top_logprobs":[{"token":"{{token}}","logprob":-1},{"token":"{{token}}2","logprob":-2}]}]""";
            ChatEvent[] events =
                token == "down"
                    ? [new ChatEvent.Failed(ModelError.Unavailable("Down."))]
                    :
                    [
                        new ChatEvent.Started("m", options.Seller),
                        new ChatEvent.Text(token, logprobs),
                        new ChatEvent.Finished("length", default) { CostMicro = 1 },
                    ];
            return events.ToAsyncEnumerable();
        }

        public Task<EmbeddingResult> EmbedAsync(EmbeddingRequest request, InferenceOptions options, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
