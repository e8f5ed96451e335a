using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Checks that a reviewer's own correction stays as typed, and that a credential in it reaches no model and no member.</summary>
public sealed class TypedCorrectionTests : TaskLearningTest
{
    private const string Secret = "hunter2hunter2";
    private const string Correction = $"Use billing. DB_PASSWORD={Secret}";

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Credential_stays_with_its_reviewer_who_is_told(bool isOwnWorker)
    {
        await using var worker = await ServeWithMiddlewareAsync(isOwnWorker ? Buyer : Member);
        var task = await RunAsync(Ask());

        var receipt = await Buyer.CallAsync(new LearningFeedback(task.TaskId, false, Correction, "reviewer"));
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await Desk.LearnAsync(Buyer, Member);

        Assert.Contains("looks like a credential", receipt.Hint);
        var listed = Assert.Single((await Buyer.CallAsync(new ReviewNext())).Corrections);
        var run = Assert.Single(await Buyer.CallAsync(new RunsList(Id: task.TaskId)));
        Assert.Equal((run.RunId, Correction, Correction), (listed.RunId, listed.Text, Assert.Single(run.Feedback!).Correction));
        Assert.Contains(Desk.Prompts, prompt => prompt.Contains("[redacted:secret]"));
        Assert.DoesNotContain(Desk.Prompts, prompt => prompt.Contains(Secret));
        var atMember = (await Member.CallAsync(new RunsList(TaskType))).SelectMany(other => other.Feedback ?? []).Select(item => item.Correction);
        Assert.Equal(isOwnWorker ? [] : ["Use billing. DB_PASSWORD=[redacted:secret]"], atMember);
    }

    [Fact]
    public async Task End_users_credential_is_not_stored()
    {
        await using var worker = await ServeAsync(Buyer);
        var task = await RunAsync(Ask());

        await Buyer.CallAsync(new LearningFeedback(task.TaskId, false, Correction));

        Assert.DoesNotContain(Secret, Assert.Single(Assert.Single(await Buyer.CallAsync(new RunsList(Id: task.TaskId))).Feedback!).Correction);
    }
}
