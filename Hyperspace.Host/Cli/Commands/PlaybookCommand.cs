using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace playbook</c> command, which inspects and controls all lessons of a task type.</summary>
internal static class PlaybookCommand
{
    private const int MaxChartDays = 90;

    private const int MaxListedChanges = 5;

    public static Command Create() =>
        new("playbook", "Inspect and control playbooks: the lessons of a task type.")
        {
            Status(),
            new ApiCommand<PlaybookShow>("show", "Print exactly the text that an agent receives.").With(r => r.Tools, r => r.Task).Shows(PrintText),
            PlaybookFileCommands.Export(),
            PlaybookFileCommands.Import(),
            Follow(),
            new ApiCommand<PlaybookFreeze>("freeze", "Keep a playbook as it is, or return it to an earlier time, at every member.")
                .Option(r => r.At, help: "The earlier time, such as 2026-12-31T14:00Z, or an age such as 2h. The default is now.", parse: ParseTime)
                .Shows(Format),
            new ApiCommand<PlaybookResume>("resume", "End a playbook's freeze or suspension at every member.").Shows(Format),
            new ApiCommand<PlaybookRetry>("retry", "Offer the unread corrections to a model again, without the wait after a failed reflection.").Shows(
                FormatDetails
            ),
            new ApiCommand<PlaybookCopy>("copy", "Copy the active lessons of one task type to another, such as from staging to production.").Shows(copied =>
                $"Lessons copied: {copied.Lessons}."
            ),
        };

    /// <summary>Formats a playbook as two lines: its measured effect, and the number of lessons in each stage.</summary>
    public static string Format(PlaybookStatus playbook)
    {
        var frozen = playbook.FrozenAt is { } time ? $" Frozen at {FormatTime(time)}." : "";
        var stages = $"Lessons: {playbook.Active} active, {playbook.Candidates} awaiting support, {playbook.Held} held.";
        return $"{Print.EscapeLine(playbook.TaskType)}: {playbook.Summary}\n  {stages}{frozen}";
    }

    private static Command Status() =>
        new ApiCommand<PlaybookList>("status", "Show whether each playbook helps, and list the task types and the publishers that you follow.")
            .Argument(r => r.TaskType)
            .Option(r => r.Days, help: "Also chart the deliveries, stopped actions and recurring errors of this period, such as 30 or 30d.", parse: ParseDays)
            .Option(r => r.TaskTypes!.Query, "--search", "List only the task types that match this description of a task.")
            .Option(r => r.TaskTypes!.Limit, help: "The maximum number of task types.")
            .Runs(ShowStatusAsync);

    private static Command Follow() =>
        new ApiCommand<LearningFollow>("follow", "Subscribe to a task type's public runs and lessons. Other peers can see the task type.")
            .Option(r => r.Publisher, help: "The ID of a peer whose public lessons your agents then receive. It gets no trust and no credit.")
            .With(r => r.Undo)
            .Runs((cli, r) => cli.ShowAsync(r, followed => FormatFollowed(followed, r.Undo)));

    private static Task ShowStatusAsync(CommandContext cli, PlaybookList request)
    {
        var showsAll = request.TaskTypes?.Query is null;
        return cli.ShowAsync(request with { Playbooks = showsAll, Subscriptions = showsAll }, PrintStatus);
    }

    private static void PrintText(PlaybookText text)
    {
        if (text.Lessons.Count == 0)
        {
            Print.Notices("The agent receives no lessons. 'hyperspace playbook status' shows unread corrections, and 'hyperspace lessons list' each stage.");
            return;
        }

        Print.Verbatim(text.Instructions);
    }

    private static void PrintStatus(PlaybookOverview status)
    {
        var sections = status.Playbooks.Select(FormatDetails).Concat(status.Subscriptions.Select(FormatSubscription)).ToList();
        if (status.TaskTypes.Count > 0 || sections.Count == 0)
        {
            new Table<KnownTaskType>("No task types were found. To record a run, see 'hyperspace help runs record'.")
                .Label("TASK TYPE", type => type.TaskType)
                .Label("FOLLOWED", type => type.Followed)
                .Number("PEERS", type => type.Peers)
                .Print(status.TaskTypes);
        }

        if (status.Statistics is { } statistics)
        {
            sections.Add(LessonFormatter.FormatStats(statistics, hasFeedback: status.Playbooks.Count > 0));
        }

        if (sections.Count > 0)
        {
            Print.Lines((status.TaskTypes.Count > 0 ? "\n" : "") + string.Join("\n\n", sections));
        }
    }

    private static string FormatFollowed(FollowedTaskType followed, bool hasEnded) =>
        (hasEnded ? "Ended the subscription.\n" : $"Following '{followed.TaskType}'.\n")
        + string.Join(
            '\n',
            followed
                .Subscriptions.Select(FormatSubscription)
                .DefaultIfEmpty(
                    "Your agents receive a stranger's lessons only if you name it with --publisher, which grants no trust or credit. "
                        + $"To see the authors, run 'hyperspace lessons list --task-type {followed.TaskType} --include-public'."
                )
        );

    private static string FormatSubscription(LessonSubscription subscription) =>
        $"{subscription.TaskType}: Subscribed to {subscription.Publisher}.\n  Lessons received: {subscription.Lessons}."
        + (subscription.Lessons > 0 ? "" : " A lesson arrives once it is public, unless it awaits its author's approval.");

    private static string FormatDetails(PlaybookStatus playbook)
    {
        var changes = playbook
            .Changes.TakeLast(MaxListedChanges)
            .Select(change => $"\n  {FormatTime(change.At)}  {change.Added.Count} added, {change.Removed.Count} removed");
        var progress = playbook.Progress.Summary.Split('\n').Select(line => $"\n  {Print.EscapeLine(line)}");
        var heldOut = $"\n  Held out: {100 * playbook.Share:0.#} % of conversations.";
        return $"{Format(playbook)}{string.Concat(progress)}{heldOut}{FormatCostAndGain(playbook)}{string.Concat(changes)}";
    }

    private static string FormatCostAndGain(PlaybookStatus playbook)
    {
        if (playbook.Active == 0)
        {
            return "";
        }

        var type = Print.EscapeLine(playbook.TaskType);
        var cost = $"\n  The lessons add about {playbook.PromptTokens} tokens to each prompt.";
        var gain =
            "\n  To measure their gain on the reviewed runs, including those that taught them:"
            + $"\n    hyperspace runs export {type} > {type}.jsonl"
            + $"\n    hyperspace practice {type}.jsonl --score --model URL --prompt FILE";
        return playbook.Progress.Rated > 0 ? cost + gain : cost;
    }

    // Rounded up, so that passing a change's printed time to --at includes the change.
    private static string FormatTime(DateTimeOffset time) =>
        time.AddMilliseconds(999).UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    private static JsonNode ParseDays(string text) =>
        (int)Math.Ceiling(Durations.Parse(text, TimeSpan.FromDays(1), TimeSpan.FromDays(MaxChartDays), defaultUnit: "d").TotalDays);

    private static JsonNode ParseTime(string text)
    {
        if (text is [.., 's' or 'm' or 'h' or 'd'])
        {
            return RealTime.Clock.GetUtcNow().AddSeconds(-Values.Seconds(text).Deserialize<double>());
        }

        return DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeLocal, out var time)
            ? time
            : throw CommandException.Usage($"Invalid time '{text}'. Specify a time such as 2026-12-31T14:00Z, or an age such as 2h.");
    }
}
