using System.Globalization;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The unit that the holdout assigns and counts.</summary>
/// <param name="User">The end user's ID in the application, or null.</param>
/// <param name="Id">An ID that is equal for all runs of the conversation, such as its first message.</param>
public sealed record Conversation(string? User, string Id)
{
    /// <inheritdoc cref="LoggedRun.Source"/>
    internal long Source => User is null ? RunKeys.HashToNumber("conversation", Id) : RunKeys.HashToNumber("user", User);

    /// <summary>Returns a uniform number that is equal on every member. It changes daily, so that no recurring question is held out for good.</summary>
    internal long GetNumber(PlaybookKey playbook, DateTimeOffset now) =>
        RunKeys.HashToNumber(playbook.Audience.Owner, playbook.TaskType, User ?? "", Id, now.UtcDateTime.ToString("yyyyMMdd", CultureInfo.InvariantCulture));
}
