using System.CommandLine;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Audience = Hyperspace.Contracts.Circles.Audience;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace lessons</c> command, which browses, searches, corrects, publishes and reviews lessons.</summary>
internal static class LessonsCommand
{
    private const string Public = "public";
    private const int MaxMatches = 10;

    public static Command Create()
    {
        var all = new Option<bool>("--all") { Description = "Also search runs and notes, as your agents do." };
        var preview = new Option<bool>("--preview") { Description = "Show the data that would be shared and its recipients, without sharing anything." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Share without asking for confirmation." };
        var triggers = new TriggerOptions();
        return new("lessons", "Manage lessons: short advice that reaches your team's agents.")
        {
            new ApiCommand<LessonsList>("list", "List lessons.")
                .Option(r => r.TaskType)
                .With(r => r.Project, r => r.Status, r => r.Reason, r => r.Audience, r => r.Author, r => r.Evidence, r => r.Sort, r => r.Limit, r => r.Offset)
                .With(r => r.Tool)
                .Option(r => r.IncludePublic, help: "Also quote strangers' lessons of the task type, which you must follow.")
                .Option(r => r.ForBuyers, help: "List the lessons for your tools' buyers instead.")
                .Runs(ListAsync),
            new ApiCommand<LearningRecall>("search", "Search the lessons of all task types and stages, best match first. The query stays on this machine.")
            {
                all,
            }
                .Option(r => r.TaskType)
                .Option(r => r.TokenBudget, "--tokens")
                .Runs((cli, r) => SearchAsync(cli, r with { Kinds = cli.Get(all) ? null : ["lesson"] })),
            new ApiCommand<LessonsGet>("show", "Show a lesson, the peers that used it and their ratings.").Shows(LessonFormatter.FormatDetails),
            new ApiCommand<LessonsAdd>("add", "Record a lesson. Name the situation or the error, and the fix.")
            {
                triggers.Before,
                triggers.Unless,
                preview,
                yes,
            }
                .Option(r => r.TaskType, help: "The task type, such as ci-fix (default: general).")
                .With(r => r.Tools, r => r.AppliesWhen, r => r.Audience)
                .Option(r => r.ForBuyers, help: "Append the lesson to the description of your own --tool, for every buyer.")
                .Runs((cli, r) => AddAsync(cli, r with { Before = triggers.Read(cli) })),
            new ApiCommand<LessonsAdd>("edit", "Replace a lesson's text. It gets a new ID, and keeps its kind and audience. This approves a held lesson.")
            {
                triggers.Before,
                triggers.Unless,
                preview,
                yes,
            }
                .Argument(r => r.Replaces, "ID", "The lesson's ID, or a unique prefix.")
                .Argument(r => r.Text)
                .Runs((cli, r) => EditAsync(cli, r with { Before = triggers.Read(cli) })),
            new ApiCommand<LessonsDelete>("delete", "Erase your own or this peer's generated lesson everywhere, permanently. Hide any other on this peer.")
                .Option(r => r.Hide, help: "Only hide the lesson on this peer, even your own. 'lessons restore' undoes it.")
                .Runs((cli, r) => cli.ShowAsync(r, result => FormatDeleted(result, r.Id))),
            ImportCommand.Create(),
            Publish(preview, yes),
            new ApiCommand<LessonsRate>("rate", "Report that a lesson was 'helpful' or 'wrong'. One rating per person counts, and none from the author.").Shows(
                LessonFormatter.Format
            ),
            Review("confirm", "Keep a lesson despite similar ones, failures or agents that override its trigger.", "Confirmed"),
            new ApiCommand<LessonsPending>("pending", "List the lessons, notes, runs and tools that await approval.")
                .With(r => r.Limit)
                .Shows(LessonFormatter.FormatPending),
            Review("approve", "Approve pending lessons, notes or runs, so that agents receive them. A circle's review requires an admin.", "Approved"),
            Review("takedown", "Erase lessons, notes or runs at every member, as an admin, or retire a lesson that has no circle.", "Taken down"),
            Review("restore", "Restore a hidden, taken-down or outvoted lesson. A circle's decision requires an admin.", "Restored"),
        };
    }

    private static Command Publish(Option preview, Option yes)
    {
        var id = new Argument<string?>("ID") { Description = "The lesson's ID, or a unique prefix.", Arity = ArgumentArity.ZeroOrOne };
        var all = new Option<bool>("--all") { Description = "Send all your active private lessons, after a confirmation. Requires --audience." };
        var taskType = new Option<string?>("--task-type") { Description = "Limit --all to one task type." };
        return new ApiCommand<LessonsPublish>("publish", "Send your lessons to the public, after a confirmation, or to a circle. This approves a held lesson.")
        {
            id,
            all,
            taskType,
            preview,
            yes,
        }
            .Option(r => r.Audience, initial: Public)
            .Runs(
                (cli, r) =>
                    (cli.Get(id), cli.Get(all)) switch
                    {
                        ({ } one, false) when cli.Get(taskType) is null => PublishAsync(cli, r with { Id = one }),
                        (null, true) when cli.Parsed.GetValue<string>("--audience") is not null => PublishAllAsync(cli, cli.Get(taskType), r.Audience),
                        _ => throw CommandException.Usage("Pass either a lesson's ID, or --all with --audience and an optional --task-type."),
                    }
            );
    }

    private static async Task PublishAllAsync(CommandContext cli, string? taskType, string audience)
    {
        List<Lesson> lessons = [];
        var query = new LessonsList(taskType, Status: "active", Audience: "private");
        while (await cli.CallAsync(query with { Offset = lessons.Count }) is { Lessons.Count: > 0 } page)
        {
            lessons.AddRange(page.Lessons);
        }

        // A shared lesson keeps its private copy.
        lessons.RemoveAll(lesson => lesson.Audience != query.Audience);
        var listing = lessons
            .Select(lesson => $"{LessonFormatter.Shorten(lesson.Id)}  {lesson.TaskType}: {Print.EscapeLine(lesson.Text)}")
            .DefaultIfEmpty("You have no active private lessons to share.")
            .ToList();
        if (lessons.Count == 0 || cli.Parsed.GetValue<bool>("--preview"))
        {
            await cli.ReportAsync(lessons, listing);
            return;
        }

        var recipients = LessonFormatter.DescribeAudience(audience);
        if (!cli.Parsed.GetValue<bool>("--yes"))
        {
            Print.Notices(listing);
            await Confirmation.ConfirmAsync($"Send these lessons ({lessons.Count}) to {recipients}?", "Nothing was published.", "publish", cli.Token);
        }

        List<Lesson> sent = [];
        using (ProgressIndicator.Start("Publishing"))
        {
            await foreach (var (_, call) in cli.Api.CallEachAsync(lessons, lesson => new LessonsPublish(lesson.Id, audience), cli.Token))
            {
                sent.Add(await call);
            }
        }

        await cli.ReportAsync(sent, $"Published the lessons ({sent.Count}) to {recipients}.{DescribeDelivery(sent[^1])}");
    }

    private static Command Review(string decision, string description, string done)
    {
        var command = new ApiCommand<LessonsReview>(decision, description).Argument(r => r.Ids);
        if (decision is "approve" or "takedown")
        {
            command.Option(r => r.ForBuyers, help: "Decide about a lesson for your tools' buyers.");
        }

        return command.Runs((cli, r) => ReviewAsync(cli, r with { Decision = decision }, done));
    }

    private static Task ReviewAsync(CommandContext cli, LessonsReview request, string done) => cli.ShowAsync(request, result =>
        {
            var waiting = result.Waiting ? " Waiting for another member to come online." : "";
            var circles = string.Join(" and ", result.Circles.Except(["private", Public]));
            return string.Join('\n', [circles.Length == 0 ? $"{done}." : $"{done} for the circle {circles}.{waiting}", .. result.Warnings ?? []]);
        });

    private static async Task ListAsync(CommandContext cli, LessonsList request)
    {
        // A removal explains why a circle's lessons are missing.
        var circles = await cli.CallAsync(new CircleList());
        Print.Notices(circles.Where(circle => circle.Role == "removed").SelectMany(circle => circle.Problems));
        await cli.ShowAsync(request, page =>
            request.ForBuyers ? LessonFormatter.FormatForBuyers(page, request.Offset) : LessonFormatter.FormatPage(page, request.Offset)
        );
    }

    // An agent's search omits inactive lessons and other task types' generated ones, so the list's matches follow it.
    private static async Task SearchAsync(CommandContext cli, LearningRecall request)
    {
        var items = (await cli.CallAsync(request)).ToList();
        var listed = string.IsNullOrWhiteSpace(request.Query) ? [] : (await cli.CallAsync(new LessonsList(Limit: MaxMatches, Query: request.Query))).Lessons;
        var tokens = items.Sum(item => TokenCounter.Count(item.Text));
        foreach (var lesson in listed.ExceptBy(items.ConvertAll(item => item.Id), lesson => lesson.Id))
        {
            tokens += TokenCounter.Count(lesson.Text);
            if (tokens <= request.TokenBudget)
            {
                items.Add(ToMatch(lesson));
            }
        }

        await cli.ReportAsync(items, LessonFormatter.FormatMatches(items));
    }

    private static RecalledItem ToMatch(Lesson lesson) =>
        new(
            "lesson",
            lesson.Id,
            LessonFormatter.Shorten(lesson.Id),
            lesson.Text,
            Relevance: 0,
            lesson.Author,
            lesson.AuthorName,
            lesson.CreatedAt,
            lesson.Project,
            OtherProject: false,
            Confirmations: 0,
            lesson,
            Run: null,
            lesson.Origin
        );

    private static Task AddAsync(CommandContext cli, LessonsAdd request) =>
        request.ForBuyers switch
        {
            false => ShareAsync(cli, request, request, FormatSaved),
            true when cli.Parsed.GetValue<bool>("--preview") => cli.PrintAsync(
                new
                {
                    request.Text,
                    request.Tools,
                    Audience = "buyers",
                },
                Print.Fields
            ),
            true => cli.ShowAsync(request, LessonFormatter.Format),
        };

    private static async Task EditAsync(CommandContext cli, LessonsAdd request)
    {
        var old = await cli.CallAsync(new LessonsGet(request.Replaces!));
        var audience = old.HeldFor is null ? old.Audience : null;
        var correction = new LessonsAdd(request.Text, Replaces: old.Id, Audience: audience, Before: request.Before);
        var content = correction with { Audience = old.Audience, TaskType = old.TaskType, Tools = old.Tools, Before = request.Before ?? old.Before };
        await ShareAsync(cli, correction, content, FormatSaved);
    }

    private static async Task PublishAsync(CommandContext cli, LessonsPublish request)
    {
        var lesson = await cli.CallAsync(new LessonsGet(request.Id));
        var content = new LessonsAdd(lesson.Text, lesson.TaskType, Tools: lesson.Tools, Audience: request.Audience, Before: lesson.Before);
        if (lesson.Actions?.Any(action => action.Name == "approve") is true)
        {
            Print.Notices([$"Lesson {LessonFormatter.Shorten(lesson.Id)} is not approved yet. Publishing also approves it."]);
        }

        await ShareAsync(cli, request, content, sent =>
            $"Published lesson {LessonFormatter.Shorten(sent.Id)} to {LessonFormatter.DescribeAudience(request.Audience)}.{DescribeDelivery(sent)}"
        );
    }

    /// <summary>Sends a request that shares <paramref name="content"/>, unless <c>--preview</c> is set. Publishing needs confirmation.</summary>
    private static async Task ShareAsync(CommandContext cli, IRequest<Lesson> request, LessonsAdd content, Func<Lesson, string> format)
    {
        // Only the peer knows the redacted text and the default audience, which is the public under --share public.
        var preview = await cli.CallAsync(new LearningReflect("success", [content.Text], Audience: content.Audience, Folder: Terminal.Folder, Preview: true));
        var shared = new
        {
            Text = string.Join(' ', preview.Bullets.Select(bullet => bullet.Text)),
            TaskType = content.TaskType ?? "general",
            Tools = content.Tools is [] ? null : content.Tools,
            Before = content.Before?.Select(trigger => PreviewTrigger(trigger, preview.Audience)).ToList(),
            preview.Audience,
        };
        if (cli.Parsed.GetValue<bool>("--preview"))
        {
            await cli.PrintAsync(shared, Print.Fields);
            return;
        }

        if (preview.Audience == Public && !cli.Parsed.GetValue<bool>("--yes"))
        {
            // The preview goes to stderr with the prompt, so that it is visible when stdout is redirected.
            Print.Rows([.. Print.Flatten("", shared)], Terminal.Error);
            await Confirmation.ConfirmAsync("Anyone can read public data and keep a copy. Publish?", "Nothing was published.", "publish", cli.Token);
        }

        await cli.ShowAsync(request, format);
    }

    private static string PreviewTrigger(LessonTrigger trigger, string audience)
    {
        var readers = audience == Public ? Audience.Public : Audience.Private;
        var redacted = TriggerRules.Redact(LessonResults.FromApi(trigger), text => Redactor.Apply(text, readers));
        return TriggerRules.Describe(redacted);
    }

    private static string FormatDeleted(Retraction result, string id) =>
        result.Audiences.Except(["private"]).ToList() switch
        {
            [_, ..] audiences => $"Retracted the lesson from {LessonFormatter.DescribeAudience(audiences)}.",
            _ when result.Audiences.Count > 0 => "Deleted the lesson on this peer.",
            _ => $"Hid the lesson on this peer only. To undo this, run 'hyperspace lessons restore {Print.EscapeLine(id)}'.",
        };

    private static string FormatSaved(Lesson lesson)
    {
        var summary = $"{LessonFormatter.Format(lesson)}\n{lesson.Stops}\nAudience: {LessonFormatter.DescribeAudience(lesson.Audience)}.";
        var heldNotice = lesson.HeldFor is null ? "" : $" {OutsideText.HeldNotice}";
        var reviewNotice = lesson.Reason == "awaits-review" ? " Agents receive the lesson after an admin approves it." : "";
        return summary + DescribeDelivery(lesson) + heldNotice + reviewNotice;
    }

    private static string DescribeDelivery(Lesson lesson) => lesson.Delivery == "waiting" ? " Saved here, and waiting for another member to come online." : "";
}
