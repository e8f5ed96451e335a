using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Practice;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace lessons</c> command, which browses, searches, corrects, publishes and reviews lessons.</summary>
internal static class LessonsCommand
{
    private const string Public = "public";

    public static Command Create() =>
        new("lessons", "Browse, search, correct, publish and review lessons.")
        {
            List(),
            Stats(),
            Search(),
            Show(),
            Add(),
            Edit(),
            Delete(),
            Publish(),
            Rate(),
            Confirm(),
            PracticeCommand.CreateLessonTest(CreateIdArgument()),
            Pending(),
            Review("approve", "Approve pending lessons, notes or runs, so that the circle's agents receive them.", "Approved"),
            Review("takedown", "Erase lessons, notes or runs at every member of the circle.", "Taken down"),
            Review("restore", "Undo a takedown, or deliver a lesson that the circle demoted or withheld.", "Restored"),
        };

    /// <summary>Creates the option that selects lessons by tag.</summary>
    internal static Option<string?> CreateTagFilter() => new("--tag") { Description = "Select the lessons with this tag (default: all tags)." };

    /// <summary>Creates the option that selects lessons by repository.</summary>
    internal static Option<string?> CreateProjectFilter() =>
        new("--project") { Description = "Select the lessons from the repository with this name (default: all repositories)." };

    private static Argument<string> CreateIdArgument() => new("ID") { Description = "The lesson's ID, or at least its first 6 characters." };

    private static Command List()
    {
        var (tag, project) = (CreateTagFilter(), CreateProjectFilter());
        var status = new Option<string?>("--status") { Description = "Select the lessons with this status (default: all statuses)." };
        status.AcceptOnlyFromAmong("active", "pending", "replaced", "demoted", "withheld");
        var audience = new Option<string?>("--audience") { Description = "Select the lessons of a circle, or private or public ones (default: all)." };
        var author = new Option<string?>("--author") { Description = "Select the lessons of the author with this name or peer ID (default: all authors)." };
        var evidence = new Option<string?>("--evidence") { Description = "Select the lessons with this evidence (default: all lessons)." };
        evidence.AcceptOnlyFromAmong("helpful", "failing", "unused", "conflicting");
        var sort = new Option<string?>("--sort") { Description = "The order of the lessons (default: newest first)." };
        sort.AcceptOnlyFromAmong("useful", "failing", "shown", "author", "audience");
        var limit = new Option<int>("--limit") { Description = "The maximum number of lessons.", DefaultValueFactory = _ => 20 };
        var offset = new Option<int>("--offset") { Description = "The number of lessons to skip.", DefaultValueFactory = _ => 0 };
        var command = new Command("list", "List lessons.") { tag, project, status, audience, author, evidence, sort, limit, offset };
        return command.WithRequest(
            parsed => new LessonsList(parsed.GetValue(tag), parsed.GetValue(project), parsed.GetValue(status), parsed.GetValue(limit), parsed.GetValue(offset))
            {
                Audience = parsed.GetValue(audience),
                Author = parsed.GetValue(author),
                Evidence = parsed.GetValue(evidence),
                Sort = parsed.GetValue(sort),
            },
            (parsed, page) => LessonFormatter.FormatPage(page, parsed.GetValue(offset)),
            CircleCommand.ExplainRemovalsAsync
        );
    }

    private static Command Stats()
    {
        var days = new Option<int>("--days") { Description = "The number of days to cover, at most 90.", DefaultValueFactory = _ => 30 };
        return new Command("stats", "Show deliveries, the fixes that followed, and recurring failures without a lesson.") { days }.WithRequest(
            parsed => new LessonsStats(parsed.GetValue(days)),
            (_, stats) => LessonFormatter.FormatStats(stats)
        );
    }

    private static Command Confirm()
    {
        var id = CreateIdArgument();
        return new Command("confirm", "Keep a lesson beside similar ones, or deliver a withheld lesson to your agents again.") { id }.WithRequest(
            parsed => new LessonsConfirm(parsed.GetValue(id)!),
            (_, lesson) => LessonFormatter.Format(lesson)
        );
    }

    private static Command Search()
    {
        var query = new Argument<string>("QUERY") { Description = "A task description or an error message." };
        var tag = new Option<string?>("--tag") { Description = "Prefer the lessons with this tag (default: none)." };
        var all = new Option<bool>("--all") { Description = "Also search runs and notes, as your agents do." };
        var tokens = new Option<int>("--tokens") { Description = "The maximum size of the results, in tokens.", DefaultValueFactory = _ => 1000 };
        return new Command("search", "Search lessons, best match first. The query stays on this machine.") { query, tag, all, tokens }.WithRequest(
            parsed => new LearningRecall(parsed.GetValue(query)!, parsed.GetValue(tag), Environment.CurrentDirectory, parsed.GetValue(tokens))
            {
                Kinds = parsed.GetValue(all) ? null : ["lesson"],
            },
            (_, items) => LessonFormatter.FormatMatches(items)
        );
    }

    private static Command Show()
    {
        var id = CreateIdArgument();
        return new Command("show", "Show a lesson, the peers that used it and their ratings.") { id }.WithApiCall(
            (parsed, client, ct) => GetAsync(client, parsed.GetValue(id), ct),
            lesson => Console.Out.WriteLine(LessonFormatter.FormatDetails(Read<Lesson>(lesson)))
        );
    }

    private static Command Add()
    {
        var text = new Argument<string>("TEXT") { Description = "The lesson, in one or two sentences. Name the situation or the error, and the fix." };
        var tag = new Option<string?>("--tag") { Description = "A tag, such as ci-fix (default: general)." };
        var tools = new Option<string[]>("--tool") { Description = "The ID of a tool that the lesson is about. Can be repeated (default: none)." };
        var phrases = new Option<string[]>("--applies-when") { Description = "A phrase that names the task or symptom. Can be repeated (default: none)." };
        var audience = LearningCommands.CreateAudienceOption();
        return new Command("add", "Record a lesson. Asks for confirmation if the lesson would become public.") { text, tag, tools, phrases, audience }
            .WithApiCall(
                (parsed, client, ct) =>
                    client.CallAsync(
                        "lessons.add",
                        new JsonObject
                        {
                            ["text"] = parsed.GetValue(text),
                            ["taskType"] = parsed.GetValue(tag),
                            ["appliesWhen"] = new JsonArray([.. (parsed.GetValue(phrases) ?? []).Select(phrase => (JsonNode?)phrase)]),
                            ["tools"] = new JsonArray([.. (parsed.GetValue(tools) ?? []).Select(tool => (JsonNode?)tool)]),
                        }.WithAudience(parsed.GetValue(audience)),
                        ct
                    ),
                PrintSaved
            )
            .WithSharingPreview(
                (parsed, client, ct) =>
                    PreviewTextAsync(client, parsed.GetValue(text)!, parsed.GetValue(tag) ?? "general", parsed.GetValue(tools), parsed.GetValue(audience), ct)
            );
    }

    private static Command Edit()
    {
        var id = CreateIdArgument();
        var text = new Argument<string>("TEXT") { Description = "The corrected lesson." };
        return new Command("edit", "Replace a lesson with a correction, which gets a new ID and the same audience.") { id, text }
            .WithApiCall(
                async (parsed, client, ct) =>
                {
                    var old = Read<Lesson>(await GetAsync(client, parsed.GetValue(id), ct));
                    var correction = new JsonObject
                    {
                        ["text"] = parsed.GetValue(text),
                        ["replaces"] = old.Id,
                        ["audience"] = old.Audience,
                    };
                    return await client.CallAsync("lessons.add", correction, ct);
                },
                PrintSaved
            )
            .WithSharingPreview(
                async (parsed, client, ct) =>
                {
                    var old = Read<Lesson>(await GetAsync(client, parsed.GetValue(id), ct));
                    return await PreviewTextAsync(client, parsed.GetValue(text)!, old.TaskType, old.Tools, old.Audience, ct);
                }
            );
    }

    private static Command Delete()
    {
        var id = CreateIdArgument();
        return new Command("delete", "Retract your own lesson from its audience, or hide another peer's lesson on this peer.") { id }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("lessons.delete", new JsonObject { ["id"] = parsed.GetValue(id) }, ct),
            result =>
                Console.Out.WriteLine(
                    result!["audiences"]!.AsArray().Where(audience => (string?)audience != "private").ToList() is { Count: > 0 } audiences
                        ? $"Retracted the lesson from {string.Join(" and ", audiences.Select(LearningCommands.DescribeAudience))}."
                        : "Deleted the lesson on this peer."
                )
        );
    }

    private static Command Publish()
    {
        var id = CreateIdArgument();
        var audience = new Option<string>("--audience") { Description = "The recipients: public or a circle's name.", DefaultValueFactory = _ => Public };
        return new Command("publish", "Send your lesson to the public or to a circle. Asks for confirmation before it becomes public.") { id, audience }
            .WithApiCall(
                (parsed, client, ct) =>
                    client.CallAsync("lessons.publish", new JsonObject { ["id"] = parsed.GetValue(id), ["audience"] = parsed.GetValue(audience) }, ct),
                (parsed, lesson) =>
                    Console.Out.WriteLine(
                        $"Published lesson {LessonFormatter.Shorten(Read<Lesson>(lesson).Id)} "
                            + $"to {LearningCommands.DescribeAudience(parsed.GetValue(audience))}."
                            + LearningCommands.DescribeDelivery(Read<Lesson>(lesson).Delivery)
                    )
            )
            .WithSharingPreview(
                async (parsed, client, ct) =>
                {
                    var lesson = Read<Lesson>(await GetAsync(client, parsed.GetValue(id), ct));
                    return await PreviewTextAsync(client, lesson.Text, lesson.TaskType, lesson.Tools, parsed.GetValue(audience), ct);
                }
            );
    }

    private static Command Rate()
    {
        var id = CreateIdArgument();
        var rating = new Argument<string>("RATING") { Description = "'helpful' or 'wrong'." }.AcceptOnlyFromAmong("helpful", "wrong");
        return new Command("rate", "Report that a lesson helped or was wrong. One rating per person counts, and none from the author.")
        {
            id,
            rating,
        }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("lessons.rate", new JsonObject { ["id"] = parsed.GetValue(id), ["rating"] = parsed.GetValue(rating) }, ct),
            lesson => Console.Out.WriteLine(LessonFormatter.Format(Read<Lesson>(lesson)))
        );
    }

    private static Command Pending()
    {
        var limit = new Option<int>("--limit") { Description = "The maximum number of records.", DefaultValueFactory = _ => 20 };
        return new Command("pending", "List the lessons, notes, runs and tools that await approval.") { limit }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("lessons.pending", new JsonObject { ["limit"] = parsed.GetValue(limit) }, ct),
            page => Console.Out.WriteLine(LessonFormatter.FormatPending(Read<PendingPage>(page)))
        );
    }

    private static Command Review(string decision, string description, string done)
    {
        var ids = new Argument<string[]>("ID") { Description = "The IDs, or at least their first 6 characters.", Arity = ArgumentArity.OneOrMore };
        return new Command(decision, description + (decision == "approve" ? " Review requires an admin." : " Requires an admin.")) { ids }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "lessons.review",
                    new JsonObject { ["ids"] = JsonSerializer.SerializeToNode(parsed.GetValue(ids)), ["decision"] = decision },
                    ct
                ),
            result =>
            {
                var (circles, isWaiting) = Read<ReviewResult>(result);
                Console.Out.WriteLine(
                    $"{done} for the circle {string.Join(" and ", circles)}.{(isWaiting ? " Waiting for another member to come online." : "")}"
                );
            }
        );
    }

    private static Task<JsonNode?> GetAsync(ApiClient client, string? id, CancellationToken cancellationToken) =>
        client.CallAsync("lessons.get", new JsonObject { ["id"] = id }, cancellationToken);

    // Only the peer knows the redacted text and the default audience, which is the public under --share public.
    private static async Task<JsonObject> PreviewTextAsync(
        ApiClient client,
        string text,
        string tag,
        IReadOnlyList<string>? tools,
        string? audience,
        CancellationToken cancellationToken
    )
    {
        var request = new JsonObject
        {
            ["outcome"] = "success",
            ["insights"] = new JsonArray(text),
            ["preview"] = true,
        };
        var preview = Read<RecordedLessons>(await client.CallAsync("learning.reflect", request.WithAudience(audience), cancellationToken));
        return new JsonObject
        {
            ["text"] = string.Join(' ', preview.Bullets.Select(bullet => bullet.Text)),
            ["tag"] = tag,
            ["tools"] = tools is { Count: > 0 } ? JsonSerializer.SerializeToNode(tools) : null,
            ["audience"] = preview.Audience,
        };
    }

    private static void PrintSaved(JsonNode? result)
    {
        var lesson = Read<Lesson>(result);
        Console.Out.WriteLine(LessonFormatter.Format(lesson));
        Console.Out.WriteLine(
            $"Audience: {LearningCommands.DescribeAudience(lesson.Audience)}."
                + LearningCommands.DescribeDelivery(lesson.Delivery)
                + (lesson.HeldFor is null ? "" : $" {OutsideText.HeldNotice}")
                + (lesson.Status == "pending" ? " Agents receive the lesson after an admin approves it." : "")
        );
    }

    private static T Read<T>(JsonNode? result) => result.Deserialize<T>(ApiJson.Options)!;
}
