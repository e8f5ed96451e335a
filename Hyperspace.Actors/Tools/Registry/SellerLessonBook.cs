using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>An event that records all lessons of a tool.</summary>
internal sealed record SellerLessonsChanged(string Tool, ImmutableList<SellerLesson> Lessons) : ToolRegistryEvent;

/// <summary>The lessons that travel with a registry's tools, and the rules for changing them.</summary>
internal sealed class SellerLessonBook(ToolRegistryState registry)
{
    /// <summary>Returns the lessons of one registered tool, or of all for null.</summary>
    public IEnumerable<SellerLesson> List(string? tool = null) =>
        (tool is null ? registry.Lessons.Keys : [tool]).Where(registry.Tools.ContainsKey).SelectMany(GetLessons);

    /// <summary>Returns the text that buyers receive with a registered tool.</summary>
    public string JoinApproved(string tool) => string.Join(' ', GetLessons(tool).Where(IsApproved).Select(lesson => lesson.Text));

    /// <summary>Adds a lesson of the seller's own.</summary>
    public ToolDecision Decide(SellerLessonCommands.Add command)
    {
        if (!registry.Tools.ContainsKey(command.Tool))
        {
            return ToolRegistryState.ToolNotFound(command.Tool);
        }

        var lesson = Identify(new SellerLesson(command.Tool, command.Text));
        return ValidateLesson(lesson.Text) is { } invalid ? ToolDecision.Refused(invalid) : Approve(lesson);
    }

    /// <summary>Adds a pending lesson. It replaces a pending lesson about the same subject, because it rests on more calls.</summary>
    public ToolDecision Decide(SellerLessonCommands.Propose command)
    {
        var lesson = Identify(command.Lesson) with { Status = SellerLessonStatus.Pending };
        if (!registry.Tools.ContainsKey(lesson.Tool))
        {
            return ToolRegistryState.ToolNotFound(lesson.Tool);
        }

        if (ValidateLesson(lesson.Text) is { } invalid)
        {
            return ToolDecision.Refused(invalid);
        }

        var known = GetLessons(lesson.Tool);
        var kept = known.RemoveAll(old => old.Subject == lesson.Subject && old.Status == SellerLessonStatus.Pending);
        var isDecided = known.Exists(old => old.Id == lesson.Id);
        var isFull = kept.Count(old => old.Status == SellerLessonStatus.Pending) >= SellerLessonLimits.MaxPending;
        return isDecided || isFull ? ToolDecision.Accepted(lesson.Tool) : Save(lesson.Tool, kept.Add(lesson));
    }

    /// <summary>Approves or rejects a lesson. A rejected lesson of the seller's own is deleted.</summary>
    public ToolDecision Decide(SellerLessonCommands.Review command)
    {
        if (List().FirstOrDefault(known => known.Id == command.Id) is not { } lesson)
        {
            return ToolDecision.Refused(ErrorCodes.NotFound, "No tool of this peer has a lesson with this ID. Run 'hyperspace lessons list --for-buyers'.");
        }

        if (command.IsApproved)
        {
            return Approve(lesson);
        }

        var others = GetLessons(lesson.Tool).Remove(lesson);
        var forgotten = others.Where(old => old.Status == SellerLessonStatus.Rejected).SkipLast(SellerLessonLimits.MaxRejected - 1);
        return Save(lesson.Tool, lesson.Subject.Length == 0 ? others : others.RemoveRange(forgotten).Add(lesson with { Status = SellerLessonStatus.Rejected }));
    }

    /// <summary>Returns the registry after a change. Beyond the limit, it forgets the lessons of a tool that is no longer registered.</summary>
    public ToolRegistryState Apply(SellerLessonsChanged changed)
    {
        var others = registry.Lessons.Remove(changed.Tool);
        var kept = others.Count < ToolLimits.MaxTools ? others : others.RemoveRange(others.Keys.Where(tool => !registry.Tools.ContainsKey(tool)).Take(1));
        return registry with { Lessons = changed.Lessons.IsEmpty ? others : kept.Add(changed.Tool, changed.Lessons) };
    }

    private static bool IsApproved(SellerLesson lesson) => lesson.Status == SellerLessonStatus.Approved;

    private static string HashBriefly(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 4);

    private static SellerLesson Identify(SellerLesson lesson)
    {
        var text = UntrustedText.ToLine(lesson.Text, int.MaxValue);
        return lesson with { Text = text, Id = HashBriefly($"{lesson.Tool}\n{text}") };
    }

    private static Refusal? ValidateLesson(string text) =>
        text.Length is 0 or > SellerLessonLimits.MaxLength
            ? new Refusal(ErrorCodes.InvalidParams, $"The lesson has {text.Length} characters. Write 1 to {SellerLessonLimits.MaxLength}.")
            : Redactor.Validate("text", text);

    private static ToolDecision Save(string tool, ImmutableList<SellerLesson> lessons) => ToolDecision.Accepted(tool, new SellerLessonsChanged(tool, lessons));

    private ToolDecision Approve(SellerLesson lesson)
    {
        var others = GetLessons(lesson.Tool).RemoveAll(old => old.Id == lesson.Id || (old.Subject.Length > 0 && old.Subject == lesson.Subject));
        if (others.Count(IsApproved) >= SellerLessonLimits.MaxApproved)
        {
            var message = $"'{lesson.Tool}' already has the maximum of {SellerLessonLimits.MaxApproved} approved lessons. Take one down first.";
            return ToolDecision.Refused(ErrorCodes.TooLarge, message);
        }

        return Save(lesson.Tool, others.Add(lesson with { Status = SellerLessonStatus.Approved, SchemaHash = HashSchema(lesson.Tool) }));
    }

    // An approval covers one schema and one audience.
    private string HashSchema(string tool) => HashBriefly($"{registry.Tools[tool].Definition.Audience.Value}\n{registry.Tools[tool].Definition.InputSchema}");

    private ImmutableList<SellerLesson> GetLessons(string tool) =>
        registry
            .Lessons.GetValueOrDefault(tool, [])
            .ConvertAll(lesson => IsApproved(lesson) && lesson.SchemaHash != HashSchema(tool) ? lesson with { Status = SellerLessonStatus.Pending } : lesson);
}
