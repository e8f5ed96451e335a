using System.Security.Cryptography;
using System.Text;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The unit that the holdout assigns and counts.</summary>
/// <param name="User">The end user's ID in the application, or null.</param>
/// <param name="Id">An ID that is equal for all runs of the conversation, such as its first message.</param>
public sealed record Conversation(string? User, string Id)
{
    private const int MaxUnnamedDays = 7;

    /// <inheritdoc cref="LoggedRun.Source"/>
    internal long Source => User is null ? RunKeys.HashToNumber("conversation", Id) : RunKeys.HashToNumber("user", User);

    /// <summary>
    /// Returns the conversation's number, which is equal on every member, and the earlier run that a task continues. Many conversations start with the same
    /// message, so one that has only that message or its hash as an ID is also numbered by its first day. No recurring question is then held out for good.
    /// </summary>
    internal (long Number, LoggedRun? Earlier) Find(PlaybookKey playbook, string? task, DateTimeOffset now, IRunStore runs)
    {
        var named = RunKeys.HashToNumber(playbook.Audience.Owner, playbook.TaskType, User ?? "", Id) / 2;
        var today = named + DateOnly.FromDateTime(now.UtcDateTime).DayNumber;
        if (task is not null && IsOpenedBy(task))
        {
            return (today, null);
        }

        var isHash = Id.Length == 2 * SHA256.HashSizeInBytes && Id.All(char.IsAsciiHexDigitLower);
        var (first, last) = isHash ? (today - MaxUnnamedDays, today) : (named, named);
        return runs.FindConversation(first, last) is var (number, run) ? (number, run) : (last, null);
    }

    private bool IsOpenedBy(string task) =>
        $"\n{Id}".EndsWith($"\n{task}", StringComparison.Ordinal) || Id == Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(task)));
}
