using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>A correction is stored whole or refused, and a truncated answer is no example.</summary>
public sealed class LongCorrectionTests : TaskLearningTest
{
    private const int MaxLength = 16_384;

    [Theory]
    [InlineData(9_153, false)]
    [InlineData(MaxLength, false)]
    [InlineData(MaxLength, true)]
    public async Task Edit_at_the_end_of_a_long_answer_is_stored_whole(int length, bool isRatedAtMember)
    {
        var id = await RecordAsync(Write(length));
        var edited = $"{(await Buyer.CallAsync(new ReviewNext())).Run!.Output}"[..^6] + "Friday";

        await (isRatedAtMember ? Member : Buyer).CallAsync(new LearningFeedback(id, false, edited, "reviewer"));

        var runs = await Network.PollAsync(() => Buyer.CallAsync(new RunsList(TaskType)), runs => runs[0].Feedback is [_]);
        Assert.Equal((length, edited), (edited.Length, runs[0].Feedback![0].Correction));
    }

    [Fact]
    public async Task Json_answer_that_review_indents_beyond_the_limit_can_be_corrected()
    {
        var value = Enumerable.Range(0, 1_000).Select(n => new { n }).ToList();
        var indented = JsonSerializer.Serialize(value, new JsonSerializerOptions(JsonSerializerOptions.Default) { WriteIndented = true });
        Assert.True(indented.Length > MaxLength);

        await Buyer.CallAsync(new LearningFeedback(await RecordAsync("[]"), false, indented, "reviewer"));

        Assert.Equal($"{ToJson(value)}", (await Buyer.CallAsync(new RunsList(TaskType)))[0].Feedback![0].Correction);
    }

    [Fact]
    public async Task Longer_correction_is_refused_on_every_route_and_saves_no_rating()
    {
        await using var worker = await ServeAsync(Buyer);
        var (id, task, correction) = (await RecordAsync("Monday"), await RunAsync(Ask()), Write(MaxLength + 1));
        using var token = await ConnectAsync(Buyer, "gateway", scope: "models");
        using var http = Buyer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", token.Address.Token);

        string?[] codes =
        [
            await Buyer.CallAsync(new LearningFeedback(id, false, correction)).ErrorCodeAsync(),
            await Member.CallAsync(new LearningFeedback(id, false, correction)).ErrorCodeAsync(),
            await Buyer.CallAsync(new LearningFeedback(task.TaskId, false, correction)).ErrorCodeAsync(),
            await Buyer.CallAsync(new RecursiveRate(task.TaskId, 0, Correction: correction)).ErrorCodeAsync(),
        ];
        using var gateway = await Network.RunAsync(
            http.PostAsJsonAsync(
                "v1/feedback",
                new
                {
                    id = new string('a', 32),
                    reward = false,
                    correction,
                }
            )
        );

        Assert.All(codes, code => Assert.Equal(ErrorCodes.TooLarge, code));
        Assert.NotEqual(HttpStatusCode.OK, gateway.StatusCode);
        Assert.Contains("16385 characters; the maximum is 16384", await gateway.Content.ReadAsStringAsync());
        Assert.Equal("unrated", Assert.Single(await Buyer.CallAsync(new RunsList(TaskType))).Verdict);
    }

    [Theory]
    [InlineData(12_000, 1)]
    [InlineData(18_000, 0)]
    public async Task Accepted_answer_is_an_example_only_if_it_is_whole(int bytes, int examples)
    {
        var answer = Convert.ToBase64String(Enumerable.Repeat("Any carrot "u8.ToArray(), bytes).SelectMany(word => word).Take(bytes).ToArray());
        await using var worker = await ServeAsync(Buyer, answer: _ => answer);
        var task = await RunAsync(new RecursiveRun("Draw the logo.", TaskType));

        var receipt = await Buyer.CallAsync(new LearningFeedback(task.TaskId, true, By: "reviewer"));

        Assert.Equal(examples == 0, receipt.Hint?.Contains("its answer was truncated") is true);
        Assert.Equal(examples, (await Buyer.CallAsync(new LearningContext(TaskType, "Draw the logo."))).Exemplars.Count);
    }

    private static string Write(int length) => string.Concat(Enumerable.Repeat("We ship on Monday. ", length))[..(length - 6)] + "Monday";

    private async Task<string> RecordAsync(string answer) =>
        (await Buyer.CallAsync(new AgentStep(TaskType, Task: "When?", Run: new([], answer, $"{Guid.NewGuid()}")))).RunId!;
}
