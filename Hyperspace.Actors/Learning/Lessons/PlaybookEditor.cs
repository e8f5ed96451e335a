using Google.Protobuf;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Decides which records to sign for a playbook's controls. It only reads the catalog and the stored versions.</summary>
internal sealed class PlaybookEditor(Playbook playbook, LessonCatalog catalog, IRunStore runs, IPeerDirectory directory, DateTimeOffset now)
{
    private List<LessonInfo> Lessons => field ??= [.. catalog.GetAll(playbook.TaskType).OfType<LessonEntry>().Select(entry => entry.Lesson)];

    /// <summary>Keeps a scope's lessons as they are, or returns them to an earlier time.</summary>
    public Reply<LessonEdit> Freeze(DateTimeOffset? at, ProjectScope scope)
    {
        if (at > now || at < now.AddDays(-RunLogLimits.HistoryDays))
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Nothing was changed. Pass a time within the last {RunLogLimits.HistoryDays} days.");
        }

        if (scope.IsConfined)
        {
            return new Refusal(ErrorCodes.OperationDenied, "Nothing was changed: this agent works outside the circle's repositories. Ask the user to do it.");
        }

        // A mistyped name must not look like a rollback.
        if (playbook.Parts.Count + Lessons.Count == 0 && !runs.ListPlaybooks().Exists(key => key.TaskType == playbook.TaskType))
        {
            return new Refusal(ErrorCodes.NotFound, $"Task type '{playbook.TaskType}' has no lessons or feedback. See 'hyperspace playbook status'.");
        }

        var own = playbook.GetPart(scope.Audience) with { IsCircle = !scope.Audience.IsPrivate };
        var control = new PlaybookControl
        {
            FrozenMs = (at ?? now).ToUnixTimeMilliseconds(),
            Lessons = { GetVersion(own, at ?? now).Where(id => IsShared(id, own)) },

            // The runs so far say nothing about an earlier playbook.
            ResumedMs = at is null ? own.Control.ResumedMs : now.ToUnixTimeMilliseconds(),
        };

        // Only a rollback replaces the controls in force. A repeated freeze must not admit the lessons in between.
        var replaced = playbook.GetBinding(scope).Where(part => at is not null && part.Owner != own.Owner);
        return new LessonEdit([], [], at is null && own.FrozenAt is not null ? [] : [Decide(own, control), .. Resume(replaced)]);
    }

    /// <summary>Ends every freeze and suspension that binds a scope.</summary>
    public LessonEdit Resume(ProjectScope scope) => new([], [], [.. Resume(playbook.GetBinding(scope))]);

    /// <summary>Updates this peer's private copies of the decisions, optionally without the takedown of a restored lesson.</summary>
    public LessonEdit CopyDecisions(string? restored = null)
    {
        var writes =
            from part in playbook.Parts
            let copy = GetDecisions(part, restored)
            where !copy.Equals(part.Copy)
            select Write(EnvelopeTypes.PlaybookDecisions, copy, part.Key.Audience);
        return new([], [], [.. writes]);
    }

    /// <summary>Returns a part's active lessons from feedback. A circle's depend on no private control, because a freeze sends them to all members.</summary>
    public IEnumerable<string> GetActive(PlaybookPart part)
    {
        var scope = directory.GetReaderScope(part.Key.Audience);
        var binding = part.IsCircle ? playbook with { Parts = [part] } : playbook;
        return from lesson in Lessons where part.Selections.ContainsKey(lesson.Id) && binding.Apply(lesson, scope).IsDelivered select lesson.Id;
    }

    private PlaybookDecisions GetDecisions(PlaybookPart part, string? restored)
    {
        var isCopied = part.Control.Equals(part.Copy.Control);
        var kept = playbook.Parts.Where(other => !other.IsCircle || other == part).SelectMany(GetPrivatelyKept).Distinct();
        var circles = directory.Circles.Select(circle => circle.Id).Where(_ => part.IsPaused);
        var approved = part.Selections.Where(selection => selection.Value.IsApproved).Select(selection => selection.Key);
        return new PlaybookDecisions
        {
            Control = part.IsPaused || part.Control.Revision > 0 ? part.Control : null,
            IsSuspended = part.IsSuspended,
            Kept = { isCopied ? part.Copy.Kept : kept },
            Circles = { isCopied && !part.IsCircle && part.IsSuspended == part.Copy.IsSuspended ? part.Copy.Circles : circles },
            Approved = { part.IsCircle ? approved.Order(StringComparer.Ordinal) : part.Copy.Approved },
            Rejected = { part.IsCircle ? part.Rejected.Order(StringComparer.Ordinal) : part.Copy.Rejected.Where(id => id != restored) },
        };

        IEnumerable<string> GetPrivatelyKept(PlaybookPart other) => part.FrozenAt is { } at ? GetVersion(other, at).Where(id => !IsShared(id, other)) : [];
    }

    private bool IsShared(string id, PlaybookPart part) =>
        catalog.Find(id) is [LessonEntry entry] && entry.Lesson.GetAudiences().Exists(audience => audience.CircleId == part.Owner);

    private string[] GetVersion(PlaybookPart part, DateTimeOffset at) => runs.GetVersions(part.Key).LastOrDefault(version => version.At <= at).Lessons ?? [];

    private IEnumerable<LessonWrite> Resume(IEnumerable<PlaybookPart> parts) =>
        parts.Where(part => part.IsPaused).Select(part => Decide(part, new() { ResumedMs = now.ToUnixTimeMilliseconds() }));

    // The circle's audience is requested even by a reader, whose decision would otherwise seem to hold for all replicas.
    private LessonWrite Decide(PlaybookPart part, PlaybookControl control) =>
        Write(
            EnvelopeTypes.PlaybookControl,
            new PlaybookControl(control) { TaskType = playbook.TaskType, Revision = part.Control.Revision + 1 },
            part.IsCircle ? Audience.ForCircle(part.Owner) : part.Key.Audience
        );

    private LessonWrite Write(string type, IMessage payload, Audience audience) => new(type, PlaybookSlots.Get(type, playbook.TaskType), payload, audience);
}
