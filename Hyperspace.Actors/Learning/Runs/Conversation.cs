namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The unit that the holdout assigns and counts.</summary>
/// <param name="User">The end user's ID in the application, or null.</param>
/// <param name="Id">An ID that is equal for all runs of the conversation, such as its first message.</param>
/// <param name="IsOpening">Whether the run is the conversation's first, if the ID is derived from its start. Null for a unique ID.</param>
public sealed record Conversation(string? User, string Id, bool? IsOpening = true)
{
    private const int MaxUnnamedDays = 7;

    /// <inheritdoc cref="LoggedRun.Source"/>
    internal long Source => User is null ? RunKeys.HashToNumber("conversation", Id) : RunKeys.HashToNumber("user", User);

    /// <summary>Returns the conversation of a delegated task: the one that its caller named, or else the task by its input.</summary>
    internal static Conversation OfTask(string? id, string input) => id is null ? new(User: null, input) : new(User: null, id, IsOpening: null);

    /// <summary>
    /// Returns the conversation's number, which is equal on every member, and the earlier run that a task continues. Many conversations start with the same
    /// message, so one that has only that message or its hash as an ID is also numbered by its first day. No recurring question is then held out for good.
    /// </summary>
    internal (long Number, LoggedRun? Earlier) Find(PlaybookKey playbook, DateTimeOffset now, IRunStore runs)
    {
        var named = RunKeys.HashToNumber(playbook.Audience.Owner, playbook.TaskType, User ?? "", Id) / 2;
        var today = named + DateOnly.FromDateTime(now.UtcDateTime).DayNumber;
        if (IsOpening is true)
        {
            return (today, null);
        }

        var (first, last) = IsOpening is false ? (today - MaxUnnamedDays, today) : (named, named);
        return runs.FindConversation(first, last) is var (number, run) ? (number, run) : (last, null);
    }
}
