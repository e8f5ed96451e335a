using System.CommandLine;
using Hyperspace.Actors.Guard;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Playbooks;
using Hyperspace.Host.Common;
using Audience = Hyperspace.Contracts.Circles.Audience;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The commands <c>hyperspace playbook export</c> and <c>hyperspace playbook import</c>.</summary>
internal static class PlaybookFileCommands
{
    public static Command Export()
    {
        var type = new Argument<string>("TASK-TYPE") { Description = "The task type." };
        return new Command("export", "Print a playbook's active lessons as a Markdown list, for git or another team.") { type }.Runs(cli =>
            ExportAsync(cli, TaskTypes.Normalize(cli.Get(type)))
        );
    }

    public static Command Import()
    {
        var file = new Argument<FileInfo>("FILE") { Description = "An exported playbook, or any Markdown list with one lesson in each item." };
        var type = new Option<string?>("--task-type") { Description = "The task type that receives the lessons (default: the exported one)." };
        var audience = new Option<string?>("--audience") { Description = "The recipients of new lessons: private or a circle (default: the default circle)." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Import without asking for confirmation." };
        const string Description = "Add a list's lessons to a playbook, and apply the edits and deletions in an export. Shows a preview.";
        return new Command("import", Description) { file, type, audience, yes }.Runs(cli =>
            ImportAsync(cli, cli.Get(file).FullName, cli.Get(type), cli.Get(audience), cli.Get(yes))
        );
    }

    private static async Task ExportAsync(CommandContext cli, string taskType)
    {
        var known = await InstructionImport.ListAllAsync(cli.Api, taskType, cli.Token);
        if (known.Count == 0)
        {
            throw new CommandException($"The playbook '{taskType}' has no lessons. See 'hyperspace playbook status'.", ErrorCodes.NotFound);
        }

        var lessons = known.Where(ListedLesson.IsExported).Select(ListedLesson.From).ToList();
        await cli.PrintAsync(lessons, _ => Print.Verbatim(string.Join('\n', LessonList.Format(taskType, lessons))));
        var omitted = known.Count(lesson => lesson.ReplacedBy is null) - lessons.Count;
        Print.Notices(omitted > 0 ? $"Lessons that are left out, as inactive or unapproved: {omitted}. See 'hyperspace lessons list'." : null);
    }

    private static async Task ImportAsync(CommandContext cli, string path, string? type, string? audience, bool isConfirmed)
    {
        if (ApiClient.User != CallerKind.Person)
        {
            throw new CommandException(ApiCaller.PersonRequired, ErrorCodes.OperationDenied);
        }

        var list = LessonList.Read(path);
        if (list.Lessons.Count == 0 && list.TaskType is null)
        {
            throw CommandException.Usage($"{path} has no list. Start each lesson with '- '. For instructions in prose, run 'hyperspace lessons import'.");
        }

        var taskType = TaskTypes.Normalize(type ?? list.TaskType ?? throw CommandException.Usage($"{path} names no task type. Pass --task-type."));

        // Only the peer knows the default audience.
        var recipients = (await cli.CallAsync(new LearningReflect("success", ["Preview"], Audience: audience, Preview: true))).Audience;
        var known = await InstructionImport.ListAllAsync(cli.Api, taskType, cli.Token);
        var redaction = recipients == "public" ? Audience.Public : Audience.Private;
        var changes = new PlaybookChanges(list, taskType, known, text => Redactor.Apply(text, redaction));
        cli.ExitCode = changes.Conflicts.Count > 0 ? 1 : 0;
        if (!cli.IsJson || !isConfirmed)
        {
            Print.Wrapped(cli.IsJson ? Terminal.Error : Terminal.Out, string.Join('\n', Describe(changes, taskType, recipients).Select(Print.EscapeLine)));
        }

        if (changes.Added.Count + changes.Edited.Count + changes.Deleted.Count == 0)
        {
            await cli.ReportAsync(changes, "Nothing was changed.");
            return;
        }

        if (!isConfirmed)
        {
            await Confirmation.ConfirmAsync("Apply these changes?", "Nothing was changed.", "import", cli.Token);
        }

        await ApplyAsync(cli, changes, new LessonsAdd("", taskType, Audience: audience));
        await cli.ReportAsync(changes, $"Imported the changes. Before you edit the list again, update it with 'hyperspace playbook export {taskType}'.");
    }

    private static IEnumerable<string> Describe(PlaybookChanges changes, string taskType, string recipients) =>
        [
            .. changes.Added.Select(item => $"add     {Format(item)}"),
            .. changes.Edited.SelectMany(edit =>
                new[] { $"edit    {Format(ListedLesson.From(edit.Old))}", $"  to    {Format(edit.New)}{MarkPublic(edit.Old)}" }
            ),
            .. changes.Deleted.SelectMany(lesson => new[] { $"delete  {lesson.Text}", $"        {GetRemoval(lesson).Effect}" }),
            .. changes.Inactive.Select(lesson => $"skip    {Explain(lesson)}"),
            .. changes.Conflicts.Select(item =>
                $"skip    '{Print.Shorten(item.Text)}': its lesson changed after the export. Run 'hyperspace playbook export {taskType}', and edit that list."
            ),
            $"Playbook '{taskType}': {changes.Added.Count} to add for {LessonFormatter.DescribeAudience(recipients)}, {changes.Edited.Count} to edit, "
                + $"{changes.Deleted.Count} to delete, {changes.Unchanged} unchanged.",
        ];

    private static string MarkPublic(Lesson old) => old.Audience == "public" ? " (public)" : "";

    // An admin's list decides about the circle's generated lessons. Any other lesson of another member can only be hidden.
    private static LessonAction GetRemoval(Lesson lesson)
    {
        string[] preferred = lesson is { Generated: true, Audience: not "public" } ? ["delete", "takedown", "hide"] : ["delete", "hide"];
        return preferred.SelectMany(name => lesson.Actions!.Where(action => action.Name == name)).First();
    }

    private static string Explain(Lesson inactive)
    {
        var id = LessonFormatter.Shorten(inactive.Id);
        return inactive.Reason == "rejected"
            ? $"'{Print.Shorten(inactive.Text)}' stays inactive, because a person removed it. To undo that, run 'hyperspace lessons restore {id}'."
            : $"'{Print.Shorten(inactive.Text)}' is inactive or unapproved. For the reason, run 'hyperspace lessons show {id}'.";
    }

    private static string Format(ListedLesson item) => item.Text + LessonList.FormatDetails(item.Details);

    // Deletions come last, so that an interrupted import leaves no gap. A repeat completes it.
    private static async Task ApplyAsync(CommandContext cli, PlaybookChanges changes, LessonsAdd template)
    {
        using var progress = ProgressIndicator.Start("Importing");
        await SaveAsync(cli, changes.Added.Select(item => ToRequest(item, template)));
        await SaveAsync(
            cli,
            changes.Edited.Select(edit =>
                ToRequest(edit.New, template) with
                {
                    Replaces = edit.Old.Id,
                    Audience = edit.Old.Audience == "public" ? edit.Old.Audience : null,
                }
            )
        );

        var isTakedown = changes.Deleted.ToLookup(lesson => GetRemoval(lesson).Name == "takedown");
        await foreach (var (_, call) in cli.Api.CallEachAsync(isTakedown[true], lesson => new LessonsReview([lesson.Id], "takedown"), cli.Token))
        {
            await call;
        }

        await foreach (var (lesson, call) in cli.Api.CallEachAsync(isTakedown[false], lesson => new LessonsDelete(lesson.Id), cli.Token))
        {
            if (await call is { Audiences.Count: 0 })
            {
                Print.Notices($"Another peer wrote lesson {lesson.Id}, so it is hidden only here. An admin removes it with 'hyperspace lessons takedown'.");
            }
        }
    }

    private static LessonsAdd ToRequest(ListedLesson item, LessonsAdd template) =>
        template with
        {
            Text = item.Text,
            Tools = item.Details.Tools,
            Before = item.Details.Before ?? [],
            Convention = !item.Details.Advice && template.TaskType != TaskTypes.Default,
            Source = item.ExportedId is { } id ? PlaybookChanges.GetSource(id) : null,
        };

    private static async Task SaveAsync(CommandContext cli, IEnumerable<LessonsAdd> requests)
    {
        await foreach (var (request, call) in cli.Api.CallEachAsync(requests, request => request, cli.Token))
        {
            try
            {
                var saved = await call;
                Print.Notices(saved.Status == "active" ? null : Explain(saved));
            }
            catch (CommandException e) when (e.Code == ErrorCodes.OperationDenied)
            {
                // A lesson that an admin took down must not block the others.
                Print.Notices($"Skipped '{Print.Shorten(request.Text)}'. {e.Message}");
                cli.ExitCode = 1;
            }
        }
    }
}
