using Hyperspace.Client.Api;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Inference.ModelClientContractTests;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests that a correction outlasts every fault of the reflection model.</summary>
[ThoroughClass]
public sealed class ReflectionFaultTests : VirtualTimeTest
{
    private static readonly ContractProvider.Reply NoCredit = ContractProvider.Error(400, "Your credit balance is too low.");
    private static readonly ContractProvider.Reply Filtered = ContractProvider.Error(400, "The response was filtered.", "content_filter");

    private ContractProvider _provider = null!;
    private TestPeer _peer = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _provider = new(Network.Time);
        _peer = await StartWithMeshModelAsync(Network, _provider);
    }

    [Theory]
    [InlineData("rating")]
    [InlineData("restart")]
    public async Task Empty_account_keeps_the_correction_and_the_limits_and_an_event_retries_at_once(string cause)
    {
        _provider.Override = _ => NoCredit;
        await _provider.Desk.WorkAsync(_peer, 1, topic: "fees");
        await Network.PassAsync(TimeSpan.FromMinutes(90));

        var progress = await GetProgressAsync(_peer);
        Assert.True(progress is { Unread: 1, Skipped: 0, Tokens: 0 }, progress.Summary);
        Assert.Matches(@"(?s)account.*credit balance is too low.*next attempt is at \d{4}-\d\d-\d\d \d\d:\d\d UTC", progress.Summary);
        Assert.Equal([8000, 8000, 8000, 8000, 8000], _provider.Requests.Select(request => (int)request["max_tokens"]!));

        _provider.Override = _ => null;
        await (cause == "restart" ? _peer.RestartAsync() : _provider.Desk.WorkAsync(_peer, 1, topic: "cards"));
        await AwaitLessonsAsync(_peer, 1);
    }

    [Theory]
    [InlineData(0, "content_filter")]
    [InlineData(1, "content_filter")]
    [InlineData(2, "content_filter")]
    [InlineData(2, "unknown_code")]
    [InlineData(1, "firewall", 403)]
    public async Task Refused_run_does_not_hold_up_its_batch_and_teaches_once_it_is_accepted(int position, string code, int status = 400)
    {
        string[] topics = ["fees", "pins", "limits"];
        _provider.Override = request => request.Prompt.Contains($"about {topics[position]}.") ? ContractProvider.Error(status, "No.", code) : null;
        foreach (var topic in topics)
        {
            await _provider.Desk.WorkAsync(_peer, 1, topic: topic);
        }

        await AwaitLessonsAsync(_peer, 2);
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        var progress = await GetProgressAsync(_peer);
        Assert.True(progress is { Unread: 1, Skipped: 0 }, progress.Summary);
        Assert.Matches(@"(?s)Reason: .*No\..*next attempt", progress.Summary);

        _provider.Override = _ => null;
        await AwaitLessonsAsync(_peer, 3, TimeSpan.FromMinutes(6));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(24 * 60)]
    [Nightly]
    public async Task New_correction_retries_the_runs_that_an_unknown_refusal_set_aside(int minutes)
    {
        _provider.Override = _ => ContractProvider.Error(400, "Nein.");
        await _provider.Desk.WorkAsync(_peer, 2);
        await Network.PassAsync(TimeSpan.FromMinutes(minutes));

        _provider.Override = _ => null;
        await _provider.Desk.WorkAsync(_peer, 1);
        await AwaitLessonsAsync(_peer, 3);
    }

    [Fact]
    public async Task Refused_run_that_is_only_shown_for_comparison_blocks_no_correction()
    {
        _provider.Override = request => request.Prompt.Contains("about cards.") ? Filtered : null;
        await _provider.Desk.WorkAsync(_peer, 1, topic: "cards");
        await _provider.Desk.WorkAsync(_peer, 1, topic: "fees");

        await AwaitLessonsAsync(_peer, 1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Model_that_fails_on_every_run_loses_none_and_is_asked_rarely(bool isFiltered)
    {
        _provider.Override = _ => isFiltered ? Filtered : new("I cannot help.");
        await _provider.Desk.WorkAsync(_peer, 20);
        await Network.PassAsync(TimeSpan.FromHours(2));

        Assert.True(await GetProgressAsync(_peer) is { Unread: 6, Skipped: 0 });
        Assert.InRange(_provider.Requests.Count, 5, 25);

        _provider.Override = _ => null;
        await _peer.RestartAsync();
        await AwaitLessonsAsync(_peer, 3);
    }

    [Fact]
    public async Task Raised_limit_stays_within_the_days_tokens()
    {
        _provider.Override = request => new("") { Finish = "length", Tokens = request.Limit!.Value };
        await _provider.Desk.WorkAsync(_peer, 1, topic: "fees");
        await Network.PassAsync(TimeSpan.FromHours(1));

        Assert.Equal([8000, 32_000], _provider.Requests.Take(2).Select(request => (int)request["max_tokens"]!));
        Assert.True(await GetProgressAsync(_peer) is { Unread: 1, Tokens: <= 100_000 });
    }

    [Fact]
    public async Task Reason_that_quotes_the_prompt_is_not_stored()
    {
        const string Secret = " My landlord is called Quillmark Zephyrson the Third.";
        _provider.Override = _ => ContractProvider.Error(422, $"Invalid input:{Secret}");
        await _provider.Desk.WorkAsync(_peer, 1, topic: "fees", suffix: Secret);

        var progress = await Network.PollAsync(() => GetProgressAsync(_peer), progress => progress.Summary.Contains("refused"));
        Assert.DoesNotContain("Quillmark", progress.Summary);
    }

    [Fact]
    public async Task Refused_failed_call_does_not_hold_up_the_others()
    {
        _provider.Override = request =>
            request.Prompt.Contains("Forbidden words")
                ? Filtered
                : new("""{"lessons":[{"tool":"refund","text":"refund takes cents.","quote":"Expected cents"}]}""");
        foreach (var (tool, error) in new[] { ("post", "Forbidden words"), ("refund", "Expected cents") })
        {
            var run = new SelfImprovingRecordTrajectory("general", [new(tool, Ok: false, Error: error)], 0);
            await _peer.CallAsync(run with { User = "ann" });
            await _peer.CallAsync(run with { User = "ben" });
        }

        await Network.PollAsync(() => _peer.CallAsync(new LessonsList()), page => page.Lessons.Any(lesson => lesson.Text == "refund takes cents."));
    }
}
