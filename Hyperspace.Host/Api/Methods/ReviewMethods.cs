using Google.Protobuf;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>lessons.pending</c> and <c>lessons.review</c>, for every kind of record.</summary>
internal sealed class ReviewMethods(
    PeerActors actors,
    LessonInventory inventory,
    LessonControls controls,
    CircleModeration moderation,
    IPeerDirectory directory,
    UnapprovedText unapproved,
    LessonMethods lessons,
    SellerLessonMethods sellers
) : IApiMethods
{
    private const int MinPrefixLength = 6;
    private const int LessonIdLength = 32;

    private IReadOnlyList<CircleInfo> Circles => directory.In(directory.GetRequestScope()).Circles;

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LessonsPending request, CancellationToken ct) => ListPendingAsync(request.Limit, ct)),
            ApiMethod.Create(
                (Dto.LessonsReview request, CancellationToken ct) =>
                    request switch
                    {
                        { ForBuyers: true } => sellers.ReviewAsync(request, ct),
                        { Decision: "confirm" } => lessons.ConfirmAsync(request.Ids, ct),
                        _ => ReviewAsync(request, ct),
                    }
            ),
        ];

    /// <summary>Takes a lesson down for its circle if this peer is an admin, and otherwise for this peer.</summary>
    public async Task RejectAsync(LessonInfo lesson, ProjectScope scope, CancellationToken cancellationToken)
    {
        var circle = controls.GetStanding(lesson, scope) is { IsAdmin: true } standing ? standing.Circle : null;
        await DecideAsync([new(circle, lesson.Id, Id: null)], [new(lesson.TaskType, lesson)], "takedown", scope, cancellationToken);
    }

    // Every string field is shown, so that a field which is added later cannot escape review.
    private static IEnumerable<string> GetText(object? value) =>
        value switch
        {
            string { Length: > 0 } text => [text],
            IMessage message => message.Descriptor.Fields.InFieldNumberOrder().SelectMany(field => GetText(field.Accessor.GetValue(message))),
            IEnumerable<object> items => items.SelectMany(GetText),
            _ => [],
        };

    private static (string Kind, IMessage? Payload) Parse(SignedEnvelope record) =>
        record.Type switch
        {
            EnvelopeTypes.Lesson => ("lesson", record.TryParse(LessonRecord.Parser)),
            EnvelopeTypes.Skill => ("skill", record.TryParse(SkillManifest.Parser)),
            EnvelopeTypes.Memory => ("note", record.TryParse(MemoryItem.Parser)),
            EnvelopeTypes.Capabilities => ("tools", CircleModeration.Describe(record).Tools),
            _ => ("run", record.TryParse(Trajectory.Parser)),
        };

    private async Task<Dto.PendingPage> ListPendingAsync(int limit, CancellationToken cancellationToken)
    {
        var outside = await unapproved.ListAsync(includesCandidates: false, cancellationToken);
        var (records, total) = moderation.ListPending(Circles.Select(circle => circle.Id), limit);
        var page =
            from record in records
            let author = record.Author.ToString()
            let content = Parse(record)
            select new Dto.PendingRecord(
                CircleModeration.Describe(record).Id,
                content.Kind,
                string.Join(" | ", GetText(content.Payload)),
                author,
                directory.GetDisplayName(author, record.Audience),
                directory.GetAudienceName(record.Audience),
                Actions: moderation.IsAdmin(record.Audience.Owner)
                    ? LessonActions.ForPending(directory.GetAudienceName(record.Audience), controls.IsPaused(record, actors.Scope))
                    : []
            );
        return new Dto.PendingPage([.. page.Concat(outside.Select(item => item.Record)).Take(limit)], total + outside.Count);
    }

    private async Task<Dto.ReviewResult> ReviewAsync(Dto.LessonsReview request, CancellationToken cancellationToken)
    {
        var isApproval = request.Decision == "approve";
        List<(Dto.PendingRecord Record, Func<Task<bool>> ApproveAsync)> listed = [];
        if (isApproval)
        {
            listed = await unapproved.ListAsync(includesCandidates: true, cancellationToken);
        }

        var outside = (
            from id in request.Ids.Distinct()
            let matches = listed.FindAll(item => item.Record.Id.StartsWith(id.Trim(), StringComparison.OrdinalIgnoreCase))
            where id.Trim().Length >= MinPrefixLength && matches.Count == 1
            select (Id: id, Item: matches[0])
        ).ToList();
        var known = Circles.SelectMany(circle => moderation.ListReviewable(circle.Id), (circle, record) => new Target(circle, record.Slot, record.Id)).ToList();
        var all = await inventory.ListAsync(actors.Scope, taskType: null, cancellationToken);

        if (request.Decision == "restore")
        {
            // A decision that binds only this peer is undone here, without an admin and without a ruling for the circle.
            all = [.. all.UnionBy(await controls.ListHiddenAsync(actors.Scope, cancellationToken), entry => entry.Id)];
            var local = all.Where(entry => IsRemovedOnlyHere(entry.Lesson)).Select(entry => entry.Id).ToHashSet();
            known.RemoveAll(target => local.Contains(target.Slot));
        }

        // A lesson that no circle has is decided on this peer, so that its ID stays here. Approving it again changes nothing.
        var unshared = all.Where(entry => !isApproval || entry.Lesson.IsDelivered).ExceptBy(known.Select(target => target.Slot), lesson => lesson.Id).ToList();
        known.AddRange(unshared.Select(lesson => new Target(Circle: null, lesson.Id, Id: null)));
        var resolved = request.Ids.Except(outside.Select(match => match.Id)).SelectMany(id => Resolve(known, id.Trim().ToLowerInvariant())).ToList();
        var isWaiting = false;

        // An approval installs a skill on every follower's machine, and a restoration undoes a person's decision.
        if (request.Decision != "takedown")
        {
            RequestScope.Caller.RequirePerson();
        }

        foreach (var (_, item) in outside)
        {
            isWaiting |= await item.ApproveAsync();
        }

        isWaiting |= await DecideAsync(resolved, all, request.Decision, scope: null, cancellationToken);
        var names = resolved.Select(target => target.Circle?.Name).OfType<string>().Union(outside.Select(match => match.Item.Record.Audience));
        var decided = all.IntersectBy(resolved.Select(target => target.Slot).Concat(outside.Select(match => match.Item.Record.Id)), entry => entry.Id).ToList();
        var current = await inventory.ListAsync(actors.Scope, taskType: null, cancellationToken);
        var warnings = request.Decision switch
        {
            "takedown" => NameCopies(decided, current),
            "restore" => NameWithheld(decided, current).Concat(NameErased(resolved, current)),
            _ => NameWithheld(decided, current),
        };
        return new Dto.ReviewResult([.. names], isWaiting, [.. warnings]);
    }

    private bool IsRemovedOnlyHere(LessonInfo lesson) =>
        lesson.IsHidden
        || (
            lesson.Stage.Has(StageReasons.Rejected)
            && controls.GetStanding(lesson, actors.Scope) is { IsRejectedHere: true, IsAdmin: false, IsTakenDown: false }
        );

    /// <summary>Signs this peer's votes and the circles' rulings. Returns whether no other member has received a ruling yet.</summary>
    private async Task<bool> DecideAsync(
        List<Target> resolved,
        List<LessonEntry> all,
        string decision,
        ProjectScope? scope,
        CancellationToken cancellationToken
    )
    {
        var isApproval = decision == "approve";
        var isWaiting = false;

        // First, because a circle's takedown erases the lessons. Rejecting a derived lesson covers its rewordings too.
        var votes =
            from target in resolved
            join entry in all on target.Slot equals entry.Id
            where !isApproval && (target.Circle is null || ((entry.Lesson.IsGenerated || decision == "restore") && moderation.IsAdmin(target.Circle.Id)))
            select decision == "takedown" ? new LessonCommands.Reject(entry.TaskType, entry.Id) : (object)new LessonCommands.Restore(entry.TaskType, entry.Id);
        foreach (var vote in votes.Distinct())
        {
            await actors.AskAsync<ActorKeys.Learning, Retracted>(vote, null, cancellationToken, scope);
        }

        foreach (var targets in resolved.Where(target => target.Circle is not null).GroupBy(target => target.Circle!))
        {
            Reply<Publication> reply;
            if (isApproval)
            {
                reply = await moderation.ApproveAsync(targets.Key.Id, targets.Select(target => target.Id).OfType<string>());
            }
            else
            {
                reply = await moderation.RuleAsync(targets.Key.Id, targets.Select(target => target.Slot), restores: decision == "restore");
            }

            if (reply.IsRefused)
            {
                throw JsonRpcException.FromRefusal(reply.Refusal);
            }

            var confirmations = await reply.Value.WaitAsync(needed: 1);
            isWaiting |= confirmations == 0;
        }

        return isWaiting;
    }

    private static IEnumerable<string> NameCopies(IEnumerable<LessonEntry> decided, List<LessonEntry> current) =>
        from copy in current
        where !copy.Lesson.Stage.Has(StageReasons.Rejected) && decided.Any(entry => entry.Text == copy.Text && entry.Id != copy.Id)
        select $"Task type '{copy.TaskType}' has a copy. To take it down, run: hyperspace lessons takedown {copy.Id}";

    private static IEnumerable<string> NameWithheld(IEnumerable<LessonEntry> decided, List<LessonEntry> current) =>
        from entry in current.IntersectBy(decided.Select(entry => entry.Id), entry => entry.Id)
        where !entry.Lesson.IsDelivered
        select $"Agents do not receive lesson {entry.Id}, because {entry.Lesson.Stage.Explanation ?? "it is not active. See 'hyperspace lessons show'"}.";

    private static IEnumerable<string> NameErased(List<Target> restored, List<LessonEntry> current) =>
        from target in restored.DistinctBy(target => (target.Circle?.Id, target.Slot))
        where target is { Circle: not null, Id: null } && PlaybookRules.IsBulletId(target.Slot) && !current.Exists(entry => entry.Id == target.Slot)
        select $"This peer does not have lesson {target.Slot} yet. {LessonActions.RestoreErased(target.Circle!.Name).Effect}";

    private static List<Target> Resolve(List<Target> known, string prefix)
    {
        // A record's ID selects only that record, because any member can claim the slot of another member's lesson.
        var records = known.Where(target => target.Id is not null).Select(target => target with { Slot = target.Id! });
        var matches = known.Union(records).Where(target => target.Slot.StartsWith(prefix, StringComparison.Ordinal)).ToList();
        if (prefix.Length >= LessonIdLength && matches.FindAll(target => target.Slot == prefix) is { Count: > 0 } exact)
        {
            matches = exact;
        }

        var isValid = prefix.Length >= MinPrefixLength && prefix.All(char.IsAsciiHexDigit);
        var isAmbiguous = matches.DistinctBy(target => target.Slot).Count() > 1;
        if (!isValid || isAmbiguous)
        {
            throw JsonRpcException.BadParams($"The ID '{prefix}' is invalid or ambiguous, so nothing was changed. Pass the whole ID.");
        }

        if (matches.Count > 0)
        {
            return matches;
        }

        throw JsonRpcException.FromRefusal(
            new Refusal(
                ErrorCodes.NotFound,
                $"No record of this project or its circle has the ID '{prefix}', so nothing was changed. For another circle, pass --circle."
            )
        );
    }

    private sealed record Target(CircleInfo? Circle, string Slot, string? Id);
}
