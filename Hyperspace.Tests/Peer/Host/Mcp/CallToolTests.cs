using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Endpoints.Mcp;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Tests when a repeated call reuses its idempotency key and when it is a new purchase.</summary>
public class CallToolTests
{
    private static readonly JsonElement None = JsonElement.Parse("{}");

    [Theory]
    [InlineData("TIMEOUT", true)]
    [InlineData("PAYMENT_PENDING", true)]
    [InlineData("PEER_UNREACHABLE", true)]
    [InlineData("PRICE_CHANGED", true)]
    [InlineData("ALREADY_SERVED", false)]
    [InlineData("CONFLICT", false)]
    public async Task Retry_after_a_refusal_reuses_the_key_unless_the_key_can_no_longer_return_a_result(string code, bool isSame)
    {
        var api = new ScriptedApi(new HyperspaceException("No.", code), Result(ok: true, cost: 0));
        await Assert.ThrowsAsync<HyperspaceException>(() => CallAsync(api));
        await CallAsync(api);
        Assert.Equal(isSame, api.Keys[0] == api.Keys[1]);
    }

    [Theory]
    [AmountData(true, 0.01, false)]
    [AmountData(false, 0, false)]
    [AmountData(false, 0.01, true)]
    public async Task Paid_call_without_a_result_is_retried_once_with_the_same_key(bool ok, decimal cost, bool isSame)
    {
        var result = Result(ok, cost);
        var api = new ScriptedApi(result, result, result);
        for (var i = 0; i < 3; i++)
        {
            await CallAsync(api);
        }

        Assert.Equal(isSame, api.Keys[0] == api.Keys[1]);
        Assert.NotEqual(api.Keys[1], api.Keys[2]);
    }

    [Fact]
    public async Task Result_that_is_lost_after_an_earlier_refusal_is_not_bought_again()
    {
        var lost = Result(ok: false, cost: 0.01m) with { Step = new(0, "tool", "peer/tool", default, 1, 0.01m, false, "Lost.", null, null, "USDC") };
        var api = new ScriptedApi(new HyperspaceException("No.", ErrorCodes.PeerUnreachable), lost, Result(ok: true, cost: 0.01m));
        await Assert.ThrowsAsync<HyperspaceException>(() => CallAsync(api));
        await CallAsync(api);
        await CallAsync(api);
        Assert.Single(api.Keys.Distinct());
    }

    [Fact]
    public async Task Unreachable_provider_is_reported_with_advice_outside_the_quoted_reason()
    {
        var api = new ScriptedApi(new HyperspaceException("Offline. Nothing was paid.", ErrorCodes.PeerUnreachable));
        var error = await Assert.ThrowsAsync<HyperspaceException>(() => CallAsync(api));
        Assert.EndsWith("Nothing was paid.\nRepeat the call later, or call find_tools to choose another tool.", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Omitted_content_is_reported_to_the_model()
    {
        var result = await CallAsync(new ScriptedApi(Result(ok: true, cost: 0) with { Truncated = true, LeftOut = "Omitted: the table." }));
        Assert.Equal(["content", "[Omitted: the table.]", "Cost: 0 USDC."], result.Content.Cast<TextContentBlock>().Select(block => block.Text));
    }

    [Fact]
    public async Task Failure_includes_its_whole_body_and_its_data()
    {
        var body = new string('x', 10_000);
        var result = await CallAsync(new ScriptedApi(Result(ok: false, cost: 0) with { Content = body, Structured = JsonElement.Parse("""{"code":7}""") }));
        Assert.True(result.IsError);
        Assert.EndsWith($"It failed.\n{body}", Assert.IsType<TextContentBlock>(result.Content[0]).Text, StringComparison.Ordinal);
        Assert.Equal("""{"code":7}""", Assert.IsType<TextContentBlock>(result.Content[1]).Text);
    }

    [Fact]
    public async Task Refused_rating_is_sent_again_on_retry()
    {
        var run = new ScriptedApi().Run;
        var rating = new LessonsRate("lesson", "helpful");
        await Assert.ThrowsAsync<HyperspaceException>(() => run.TryRateAsync("lesson", rating, CancellationToken.None));
        await Assert.ThrowsAsync<HyperspaceException>(() => run.TryRateAsync("lesson", rating, CancellationToken.None));
    }

    private static async Task<CallToolResult> CallAsync(ScriptedApi api)
    {
        using var runs = new AgentRunCache(api, TimeProvider.System);
        return await new CallTool(
            new AgentCaller(runs, new Circles.FakePeerDirectory(), null!, null!, "run")
            {
                Outside = null!,
                Calls = null!,
                Tasks = null!,
            }
        ).CallAsync(api.Run, "peer/tool", None, CancellationToken.None);
    }

    private static ToolResult Result(bool ok, decimal cost) => new(ok, "content", null, [], false, null, ok ? null : "It failed.", 1, cost, 0, null, 1);

    /// <summary>A fake peer API that returns scripted responses to tool calls and records their idempotency keys.</summary>
    private sealed class ScriptedApi : IHyperspaceApi
    {
        private readonly Queue<object> _answers;

        public ScriptedApi(params IEnumerable<object> answers) =>
            (_answers, Run) = (new Queue<object>(answers), new AgentRun("run", 1, this, TimeProvider.System));

        public AgentRun Run { get; }

        public List<string?> Keys { get; } = [];

        public Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
        {
            switch (request)
            {
                case StateGet:
                    throw new HyperspaceException("There is none.", ErrorCodes.SessionNotFound);
                case LessonsRate:
                    throw new HyperspaceException("No.", ErrorCodes.NotFound);
                case StateBegin:
                    return Task.FromResult(
                        (TResult)(object)new Session("ses_1", null, "active", new Budget(1, 0, 0, 1, "USDC"), default, null, null, null, [], 0, 0, 0, null!)
                    );
                case ToolInvoke invoke:
                    Keys.Add(invoke.IdempotencyKey);
                    var answer = _answers.Dequeue();
                    return answer is Exception refused ? throw refused : Task.FromResult((TResult)answer);
                default:
                    throw new ArgumentException($"Unexpected request: {request.GetType().Name}.");
            }
        }
    }
}
