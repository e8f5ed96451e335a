using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network;

[ThoroughClass]
public sealed class ClockSkewTests : VirtualTimeTest
{
    [Fact]
    public async Task Lesson_can_be_deleted_after_the_clock_was_set_back_during_a_restart()
    {
        var alice = await Network.StartAsync("alice");
        var lesson = await alice.CallAsync(new LessonsAdd("Deploy on Mondays."));
        alice.Clock.Skew = TimeSpan.FromMinutes(-2);
        await alice.RestartAsync();

        await alice.CallAsync(new LessonsDelete(lesson.Id));

        Assert.Empty((await alice.CallAsync(new LessonsList())).Lessons);
    }
}
