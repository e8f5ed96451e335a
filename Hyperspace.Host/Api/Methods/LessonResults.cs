using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Looks up lessons in the catalog and converts them to API results. Implements <c>lessons.list</c> and <c>lessons.get</c>.</summary>
internal sealed class LessonResults(
    PeerActors actors,
    LessonInventory inventory,
    SellerLessonMethods sellers,
    IPeerDirectory directory,
    IToolHashes tools,
    LessonOutcomes outcomes,
    UsageLog usage,
    LessonConflicts conflicts,
    LessonControls controls,
    LessonSearch search,
    CircleModeration moderation
) : IApiMethods
{
    private const int MinPrefixLength = 6;
    private const int MaxListedMatches = 5;
    private const string Hidden = "hidden";
    private const double NeutralScore = 0.5;

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LessonsList request, CancellationToken ct) => request.ForBuyers ? sellers.ListAsync(request, ct) : ListAsync(request, ct)),
            ApiMethod.Create((Dto.LessonsGet request, CancellationToken ct) => GetAsync(request.Id, ct)),
        ];

    /// <summary>Finds a lesson by its ID or a unique ID prefix.</summary>
    /// <exception cref="JsonRpcException">The prefix is invalid or ambiguous (invalid parameters), or no lesson matches (<c>NOT_FOUND</c>).</exception>
    public async Task<LessonEntry> ResolveAsync(string idPrefix, CancellationToken cancellationToken)
    {
        var prefix = idPrefix.Trim().ToLowerInvariant();
        if (prefix.Length < MinPrefixLength || !prefix.All(char.IsAsciiHexDigit))
        {
            throw JsonRpcException.BadParams($"Invalid lesson ID '{idPrefix}': expected at least {MinPrefixLength} hex digits. Call lessons.list for the IDs.");
        }

        await usage.WaitAsync();
        return await inventory.FindAsync(directory.GetRequestScope(), prefix, cancellationToken) switch
        {
            [var lesson] => lesson,
            [] => throw JsonRpcException.FromRefusal(
                new Refusal(ErrorCodes.NotFound, $"No lesson has the ID '{prefix}'. {await ExplainAbsenceAsync(prefix, cancellationToken)}")
            ),
            var matches => throw JsonRpcException.BadParams(
                $"The ID '{prefix}' matches {matches.Count} lessons. "
                    + $"Pass a longer ID, such as {string.Join(" or ", matches.Take(MaxListedMatches).Select(match => match.Id))}."
            ),
        };
    }

    /// <summary>Returns the current lessons in the request's scope, of one task type or of all.</summary>
    public async Task<List<LessonEntry>> GetAllAsync(string? taskType, CancellationToken cancellationToken)
    {
        await usage.WaitAsync();
        var lessons = await inventory.ListAsync(directory.GetRequestScope(), taskType, cancellationToken);
        return lessons.FindAll(entry => !entry.Lesson.IsHidden);
    }

    /// <summary>Converts a catalog entry to an API result that includes its conflicts.</summary>
    public Dto.Lesson ToDetails(LessonEntry entry) =>
        ToApi(entry) with
        {
            // Quoting a held or a publisher's lesson would expose the author to a stranger's text.
            Conflicts = conflicts
                .Find(entry, directory.GetRequestScope())
                .FindAll(old =>
                    RequestScope.Caller.IsPerson || old is LessonEntry { Lesson: { Origin: < Contracts.Wire.TextOrigin.Stranger, IsSubscribed: false } }
                )
                .ConvertAll(old => new Dto.LessonConflict(old.Id, old.Text)),
        };

    /// <summary>Converts a catalog entry to an API result.</summary>
    public Dto.Lesson ToApi(LessonEntry entry) =>
        new(
            entry.Id,
            entry.Text,
            entry.TaskType,
            entry.Author,
            GetAuthorName(entry.Lesson, directory),
            entry.CreatedAt,
            entry.Lesson.Project,
            directory.GetAudienceName(entry.Audience),
            GetStatus(entry.Lesson),
            entry.Lesson.ReplacedBy,
            entry.Lesson.IsGenerated,
            ApiResults.MapAll(entry.Lesson.Tools, tool => tool.Id),
            entry.Lesson.Tools.Any(tools.HasChanged),
            ApiResults.MapAll(entry.Lesson.Evidence.Ratings, r => new Dto.PeerRating(r.PeerId, directory.GetDisplayName(r.PeerId), r.Helpful, r.Wrong)),
            entry.Lesson.Redacted,
            entry.Lesson.Stage.Has(StageReasons.Disputed),
            ToDelivery(entry.Lesson.IsWaiting),
            AppliesWhen: entry.Lesson.AppliesWhen.Count > 0 ? entry.Lesson.AppliesWhen : null,
            Evidence: Count(entry),
            Reason: entry.Lesson.ListedStage.ReasonName,
            Explanation: entry.Lesson.IsHidden ? "it is hidden on this peer" : entry.Lesson.Stage.Explanation,
            Origin: OutsideText.GetName(entry.Lesson.Origin),
            HeldFor: entry.Lesson.HeldFor is { } held ? directory.GetAudienceName(held) : null,
            Source: entry.Lesson.Source is { Length: > 0 } source ? source : null,
            Location: entry.Lesson.Location,
            Before: entry.Lesson.Before.Count > 0 ? [.. entry.Lesson.Before.Select(ToApi)] : null,
            Stops: LessonLabels.DescribeStops(entry.Lesson),
            Check: entry.Lesson.Evidence.Check is { } check ? new(check.For, check.Against, check.Peers) : null,
            Subscribed: entry.Lesson.IsSubscribed ? true : null,
            Reviewer: entry.Lesson.Reviewer is { Length: > 0 } reviewer ? reviewer : null,
            Rewords: entry.Lesson.Rewords
        );

    /// <summary>Converts a trigger to its API value.</summary>
    public static Dto.LessonTrigger ToApi(LessonTrigger trigger) =>
        new(trigger.Command, trigger.Edit, trigger.Tool, trigger.Contains, trigger.Unless.Count > 0 ? trigger.Unless : null);

    /// <summary>Converts a trigger from its API value.</summary>
    public static LessonTrigger FromApi(Dto.LessonTrigger trigger) => new(trigger.Command, trigger.Edit, trigger.Tool, trigger.Contains, trigger.Unless);

    /// <summary>Converts <see cref="LessonInfo.IsWaiting"/> to its API value.</summary>
    public static string? ToDelivery(bool? isWaiting) =>
        isWaiting switch
        {
            true => "waiting",
            false => "delivered",
            null => null,
        };

    /// <summary>Returns the name of a lesson's author. A reviewer's includes the member who vouches for it, because each peer names its own links.</summary>
    public static string? GetAuthorName(LessonInfo lesson, IPeerDirectory directory)
    {
        var member = directory.GetDisplayName(lesson.Author);
        return lesson.Reviewer.Length == 0 ? member : $"{lesson.Reviewer}, reviewer at {member ?? lesson.Author}";
    }

    private static string GetStatus(LessonInfo lesson) => lesson.IsHidden ? Hidden : lesson.ListedStage.Status;

    // An author's edit erases the old text at the other members.
    private async Task<string> ExplainAbsenceAsync(string prefix, CancellationToken cancellationToken)
    {
        foreach (var id in controls.FindCorrections(prefix))
        {
            if (await inventory.FindAsync(directory.GetRequestScope(), id, cancellationToken) is [{ Lesson.ReplacedBy: null }])
            {
                return $"It was replaced by {id}. Use that version instead.";
            }
        }

        return "It may have been deleted. Call lessons.list for the current IDs.";
    }

    private Dto.Lesson ToDetailsWithActions(LessonEntry entry) =>
        ToDetails(entry) with
        {
            Actions = RequestScope.Caller.IsPerson ? new LessonActions(entry.Lesson, controls.GetStanding(entry.Lesson, actors.Scope), directory).List() : null,
        };

    private bool IsBy(LessonInfo lesson, string author) =>
        author == lesson.Author || author == (lesson.Reviewer.Length > 0 ? lesson.Reviewer : directory.GetDisplayName(lesson.Author));

    private Dto.EvidenceCounts Count(LessonEntry entry) =>
        LessonStats.Sum(controls.GetWordings(entry.Lesson).SelectMany(id => outcomes.GetCounts(entry with { Id = id }, directory.GetRequestScope())));

    private async Task<Dto.Lesson> GetAsync(string id, CancellationToken cancellationToken)
    {
        var hidden = RequestScope.Caller.IsPerson && id.Length >= MinPrefixLength ? await controls.ListHiddenAsync(actors.Scope, cancellationToken) : [];
        var entry = hidden.FindAll(known => known.Id.StartsWith(id, StringComparison.OrdinalIgnoreCase)) is [var only]
            ? only
            : await ResolveAsync(id, cancellationToken);
        return ToDetailsWithActions(entry) with { Sources = entry.Lesson.Sources };
    }

    private bool HasAudience(LessonEntry entry, string name)
    {
        var audiences = entry.Lesson.Origins.Select(origin => origin.Audience).Append(entry.Audience);
        return audiences.Any(audience => directory.GetAudienceName(audience) == name);
    }

    private bool HasEvidence(LessonEntry entry, string? evidence) =>
        evidence switch
        {
            "helpful" => entry.Lesson.Score > NeutralScore,
            "failing" => entry.Lesson.Score < NeutralScore,
            "unused" => entry.Lesson.Evidence.Check is null ? Count(entry).Shown == 0 : !entry.Lesson.IsDelivered,
            _ => true,
        };

    private IOrderedEnumerable<LessonEntry> Sort(List<LessonEntry> entries, string? sort) =>
        sort switch
        {
            "useful" => entries
                .OrderByDescending(entry => entry.Lesson.Score)
                .ThenBy(entry => entry.Lesson.Evidence.Observed.Repeated - entry.Lesson.Evidence.Observed.Changed),
            "failing" => entries.OrderBy(entry => entry.Lesson.Score),
            "shown" => entries.OrderByDescending(entry => Count(entry).Shown),
            "author" => entries.OrderBy(entry => GetAuthorName(entry.Lesson, directory) ?? entry.Author),
            "audience" => entries.OrderBy(entry => directory.GetAudienceName(entry.Audience)),
            _ => entries.OrderByDescending(entry => entry.CreatedAt),
        };

    private async Task<Dto.LessonPage> ListAsync(Dto.LessonsList request, CancellationToken cancellationToken)
    {
        var audience = request.Audience is null or "public" ? request.Audience : directory.GetAudienceName(directory.ResolveAudience(request.Audience));
        var all =
            request.Status == Hidden ? await controls.ListHiddenAsync(actors.Scope, cancellationToken) : await GetAllAsync(request.TaskType, cancellationToken);
        var matches = Filter(all, request, audience);
        IEnumerable<LessonEntry> ordered = Sort(matches, request.Sort)
            .ThenByDescending(entry => entry.CreatedAt)
            .ThenBy(entry => entry.Id, StringComparer.Ordinal);
        if (!string.IsNullOrWhiteSpace(request.Query))
        {
            matches = await search.FindAsync(matches, request.Query, actors.Scope);
            ordered = request.Sort is null ? matches : Sort(matches, request.Sort);
        }

        var details = ordered.Skip(request.Offset).Take(request.Limit).Select(ToDetailsWithActions).ToList();
        IReadOnlyList<Dto.PublicBullet>? ofStrangers = null;
        if (request.IncludePublic)
        {
            ofStrangers = await ListPublicAsync(request.TaskType, cancellationToken);
        }

        var takenDown = request.Status == "retired" && RequestScope.Caller.IsPerson ? await ListErasedAsync(cancellationToken) : null;
        return new Dto.LessonPage(details, matches.Count, ofStrangers, takenDown);
    }

    private async Task<List<Dto.ErasedLesson>> ListErasedAsync(CancellationToken cancellationToken)
    {
        var known = (await inventory.ListAsync(actors.Scope, taskType: null, cancellationToken)).Select(entry => entry.Id).ToHashSet();
        var erased =
            from circle in directory.In(actors.Scope).Circles
            where moderation.IsAdmin(circle.Id)
            from slot in moderation.ListTakenDown(circle.Id)
            where PlaybookRules.IsBulletId(slot) && !known.Contains(slot)
            select new Dto.ErasedLesson(slot, circle.Name, LessonActions.RestoreErased(circle.Name));
        return [.. erased.Take(Dto.LessonBounds.MaxPageSize)];
    }

    private List<LessonEntry> Filter(List<LessonEntry> all, Dto.LessonsList request, string? audience)
    {
        var matches = all.Where(entry => audience is null || HasAudience(entry, audience))
            .Where(entry => request.TaskType is null || entry.TaskType == request.TaskType)
            .Where(entry => request.Author is null || IsBy(entry.Lesson, request.Author))
            .Where(entry => request.Project is null || ProjectScope.Matches(entry.Lesson.Project, request.Project))
            .Where(entry => request.Status is null || GetStatus(entry.Lesson) == request.Status)
            .Where(entry => request.Reason is null || entry.Lesson.ListedStage.ReasonName == request.Reason)
            .Where(entry => request.Tool is null || entry.Lesson.Tools.Any(tool => tool.Id == request.Tool))
            .Where(entry => HasEvidence(entry, request.Evidence))
            .ToList();
        return request.Evidence == "conflicting" ? conflicts.Select(matches, directory.GetRequestScope()) : matches;
    }

    private async Task<IReadOnlyList<Dto.PublicBullet>> ListPublicAsync(string? taskType, CancellationToken cancellationToken)
    {
        var get = new TrajectoryCommands.GetStrangersLessons(taskType ?? TaskTypes.Default);
        var found = await actors.AskAsync<ActorKeys.Learning, StrangersLessons>(get, cancellationToken: cancellationToken);
        return ApiResults.MapAll(found.Lessons, LearningMethods.ToPublicBullet);
    }
}
