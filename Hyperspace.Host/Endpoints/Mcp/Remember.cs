using System.ComponentModel.DataAnnotations;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>remember</c> MCP tool, which records a lesson, or replaces or forgets a lesson or a note. A model may pick this tool or <c>report_outcome</c> for a
/// rule, so only a text that is too long for a lesson becomes a note, which no hook delivers.
/// </summary>
internal sealed class Remember(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxLessonIdLength = 64;
    private const int MaxNoteIdLength = 67;

    public static readonly Tool Definition = Define(
        "remember",
        "Save, correct or delete a lesson: rule, fix or fact.",
        """
        {"type":"object","properties":{
        "note":{"type":"string"},
        "tool":{"type":"string"},
        "before":{"type":"array","description":"Up to 8 actions to stop, one per variant. Each has command, edit or tool. * is a wildcard.",
        "items":{"type":"object","properties":{
        "command":{"type":"string","description":"Program, then only words every repeat has"},
        "edit":{"type":"string","description":"File glob"},
        "tool":{"type":"string","description":"MCP tool"},
        "contains":{"type":"string","description":"Text in edit or arguments (name=value)"},
        "unless":{"type":"array","items":{"type":"string"},"description":"Any of these texts allows it"}}}},
        "shared":{"type":"boolean","description":"With the team. Default: if it has before"},
        "replaces":{"type":"string","description":"ID"},
        "confirm":{"type":"string"},
        "forget":{"type":"string","description":"ID"}
        }}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = LessonArguments.Read(arguments, ReadArguments<Arguments>);
        var result = (NullIfBlank(args.Note), NullIfBlank(args.Replaces), NullIfBlank(args.Forget)) switch
        {
            ({ } text, null, null) => await SaveAsync(run, text, args, cancellationToken),
            ({ } text, { } id, null) => await ReplaceAsync(run, id, text, args, cancellationToken),
            (null, null, { } id) => await ForgetAsync(run, id, cancellationToken),
            (null, null, null) when NullIfBlank(args.Confirm) is { } id => await ConfirmAsync(run, id, cancellationToken),
            _ => throw new HyperspaceException("Nothing was changed. Pass 'note' to save a fact, 'note' and 'replaces' to correct one, or only 'forget'."),
        };
        return TextResult(result);
    }

    private static async Task<string> ConfirmAsync(AgentRun run, string id, CancellationToken cancellationToken)
    {
        await run.Api.CallAsync(new LessonsReview([id], "confirm"), cancellationToken);
        return $"Confirmed lesson {LessonText.Shorten(id)}.";
    }

    private async Task<string> SaveAsync(AgentRun run, string text, Arguments args, CancellationToken cancellationToken)
    {
        var hasTrigger = args.Before is [_, ..] || TriggerRules.ReadShorthand(text) is [_, ..];
        var isShared = args.Shared ?? (hasTrigger && !run.IsKeptPrivate(text));
        if (!hasTrigger && Encoding.UTF8.GetByteCount(text) > PlaybookRules.MaxTextBytes)
        {
            var stored = await StoreAsync(run, text, isShared, replaced: null, cancellationToken);
            return stored + $" Only recall finds it. For a lesson that reaches agents unasked, save at most {PlaybookRules.MaxTextBytes} bytes.";
        }

        if (args.Shared is { } choice)
        {
            run.OnSharingChosen(text, choice);
        }

        var audience = Caller.Directory.GetAudienceName(isShared ? Caller.Directory.DefaultAudience : Audience.Private);
        var recorder = await LessonRecorder.CreateAsync(Caller, run, cancellationToken);
        var lesson = await recorder.SaveAsync(new LessonsAdd(text, Audience: audience, Before: args.Before), args.Tool, isShared, cancellationToken);
        var recipients = lesson switch
        {
            { HeldFor: not null } => "",
            { Audience: PeerDirectoryExtensions.PrivateName } when !isShared =>
                " Kept private, for this user's agents. To share it, repeat the call with 'shared'.",
            _ => LessonText.FormatRecipients(lesson.Audience, lesson.Delivery == "waiting", Caller.Scope),
        };
        var hints = recorder.FormatUnknownTool("The lesson", args.Tool).Concat(args.Shared == false ? [] : recorder.FormatToolHint([("The lesson", lesson)]));
        return string.Join('\n', LessonText.FormatSaved("The lesson", lesson).Concat(hints).Prepend($"Recorded 1 lesson.{recipients}"));
    }

    private async Task<string> StoreAsync(AgentRun run, string text, bool isShared, KeptMemory? replaced, CancellationToken cancellationToken)
    {
        var audience = isShared ? Caller.Directory.DefaultAudience : Audience.Private;
        var note = new MemoryStore(
            JsonSerializer.SerializeToElement(text),
            run.Id,
            Replaces: replaced?.Id,
            Audience: Caller.Directory.GetAudienceName(audience)
        );
        var stored = await run.Api.CallAsync(note, cancellationToken);
        var result = DescribeStorage(stored, audience, isShared);
        var redaction = stored.Redacted is null ? "" : $" {stored.Redacted}";
        var replacement = replaced is null ? "" : $" It replaces note {LessonText.Shorten(replaced.Id)}.";
        return $"{result}{redaction} Its ID is {LessonText.Shorten(stored.Id)}.{replacement}";
    }

    private string DescribeStorage(StoredMemory stored, Audience audience, bool wasSharingRequested)
    {
        if (stored.Notice == OutsideText.HeldNotice)
        {
            return $"Stored the note. {stored.Notice}";
        }

        var peers = stored.Copies == 1 ? "1 trusted peer" : $"{stored.Copies} trusted peers";
        if (audience.IsPrivate)
        {
            return wasSharingRequested
                ? $"Stored a private note, encrypted, on {peers}. It was not shared. {RequestScope.ExplainPrivate(Caller.Scope)}"
                : $"Stored a private note for this user's agents, encrypted, on {peers}.";
        }

        return stored.Copies == 1
            ? $"Saved the note for the circle '{stored.Audience}', and waiting for a member to come online."
            : $"Shared the note with the circle '{stored.Audience}'. It is stored on {peers}.";
    }

    private async Task<string> ReplaceAsync(AgentRun run, string id, string text, Arguments args, CancellationToken cancellationToken)
    {
        if (await FindLessonAsync(id, cancellationToken) is not { } old)
        {
            var note = await GetNoteAsync(run, id, cancellationToken);
            ValidateAudience($"Note {id}", note.Audience, "Save the correction without 'replaces'");
            if (args.Before is [_, ..])
            {
                throw new HyperspaceException($"Note {id} cannot have triggers. Nothing was changed. Save the text without 'replaces', then forget the note.");
            }

            return await StoreAsync(run, text, args.Shared == true || note.Shared, note, cancellationToken);
        }

        ValidateAudience($"Lesson {id}", old.Audience, "Call report_outcome with this ID in 'wrong' and the correction in 'lessons'");
        var audience = old.HeldFor is null ? old.Audience : null;
        var recorder = await LessonRecorder.CreateAsync(Caller, run, cancellationToken);
        var add = new LessonsAdd(text, Replaces: old.Id, Tools: recorder.ResolveTools(args.Tool, args.Before), Audience: audience);
        var lesson = await run.Api.CallAsync(add with { Before = args.Before }, cancellationToken);
        run.MarkShown([lesson.Id]);
        return string.Join('\n', recorder.FormatUnknownTool("The lesson", args.Tool).Prepend(DescribeReplacement(old, lesson)));
    }

    private static string DescribeReplacement(Lesson old, Lesson lesson)
    {
        var text = $"Lesson {LessonText.Shorten(lesson.Id)} replaces lesson {LessonText.Shorten(old.Id)}. {lesson.Stops}{lesson.Redacted?.Insert(0, " ")} ";
        text +=
            lesson.Reason == "awaits-review" ? $"An admin of the circle '{lesson.Audience}' must approve it first." : $"Its audience is '{lesson.Audience}'.";
        if (lesson.HeldFor is not null)
        {
            text += $" {OutsideText.HeldNotice}";
        }

        if (lesson.Delivery == "waiting")
        {
            text += " It is waiting for a member to come online.";
        }

        if (old.Author != lesson.Author)
        {
            text += " Other members may see both until one of them rates the correction as helpful.";
        }

        return text;
    }

    private async Task<string> ForgetAsync(AgentRun run, string id, CancellationToken cancellationToken)
    {
        if (await FindLessonAsync(id, cancellationToken) is not { } lesson)
        {
            var note = await GetNoteAsync(run, id, cancellationToken);
            await run.Api.CallAsync(new MemoryForget(note.Id), cancellationToken);
            return $"Deleted note {id}.";
        }

        var retracted = await run.Api.CallAsync(new LessonsDelete(lesson.Id), cancellationToken);
        return retracted.Audiences.Count > 0 || Caller.Directory.GetRelation(lesson.Author) == PeerRelation.Self
            ? $"Deleted lesson {id}."
            : $"Lesson {id} is now hidden on this peer. Other peers still have it, because only its author can delete it.";
    }

    // A replacement goes to the audience of the original, which must not take a model's text further than a new note could go.
    private void ValidateAudience(string subject, string audience, string remedy)
    {
        if (audience != PeerDirectoryExtensions.PrivateName && audience != Caller.Directory.GetAudienceName(Caller.Directory.DefaultAudience))
        {
            var reason = Caller.Scope.IsConfined ? Caller.Scope.ExplainConfinement() : "An agent can share text only with its folder's default circle.";
            throw new HyperspaceException($"{subject} has the audience '{audience}'. Nothing was changed. {reason} {remedy}.", ErrorCodes.OperationDenied);
        }
    }

    private Task<Lesson?> FindLessonAsync(string id, CancellationToken cancellationToken)
    {
        var isLessonId = id.Length <= MaxLessonIdLength && id.All(char.IsAsciiHexDigit);
        return isLessonId ? Caller.Lessons.GetAsync(id, cancellationToken) : Task.FromResult<Lesson?>(null);
    }

    private static async Task<KeptMemory> GetNoteAsync(AgentRun run, string id, CancellationToken cancellationToken)
    {
        try
        {
            return await run.Api.CallAsync(new MemoryGet(id), cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code is ErrorCodes.NotFound or ErrorCodes.InvalidParams)
        {
            throw new HyperspaceException($"No lesson or note has the ID '{id}'. Nothing was changed. Pass an ID that recall shows.", ErrorCodes.NotFound, e);
        }
    }

    private sealed record Arguments(
        string? Note = null,
        string? Tool = null,
        IReadOnlyList<LessonTrigger>? Before = null,
        bool? Shared = null,
        [MaxLength(MaxNoteIdLength)] string? Replaces = null,
        [MaxLength(MaxNoteIdLength)] string? Forget = null,
        string? Confirm = null
    );
}
