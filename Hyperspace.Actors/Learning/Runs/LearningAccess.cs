using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The recipients of a local run.</summary>
/// <param name="Audience">The peers that receive the whole run.</param>
/// <param name="HasOutline">Whether the public receives the run's outline.</param>
/// <param name="RevealsTaskType">Whether the task type is revealed to strangers by the run, its outline or the subscription to its topic.</param>
internal sealed record RunSharing(Audience Audience, bool HasOutline, bool RevealsTaskType)
{
    /// <summary>The part of the run that the audience does not receive.</summary>
    public Withheld Withheld { get; init; }
}

/// <summary>Decides which peers receive local runs and lessons, and which authors' text an agent may read. This type is thread-safe.</summary>
/// <param name="Directory">The user's circles and trust settings.</param>
/// <param name="Tools">The tools whose IDs strangers may learn.</param>
/// <param name="Share">The peer's sharing mode.</param>
internal sealed record LearningAccess(IPeerDirectory Directory, IPublicTools Tools, ShareMode Share)
{
    /// <summary>Returns whether this peer may write to an audience. A reader's runs stay private.</summary>
    public Func<Audience, bool> CanWrite { get; init; } = _ => true;

    /// <summary>The task types that an outline may name.</summary>
    public PublicTaskTypes TaskTypes { get; } = new(Tools);

    /// <summary>Returns the audience for a run or lesson when the caller did not specify one.</summary>
    public Audience GetDefaultAudience(ProjectScope scope) => Directory.GetSharingAudience(scope, Share);

    /// <summary>
    /// Returns the audience for feedback that this peer generates automatically about a record. Feedback has the record's audience, except that feedback on
    /// a public record stays private unless the sharing mode is public.
    /// </summary>
    public Audience GetFeedbackAudience(Audience subject) => subject.IsPublic && Share != ShareMode.Public ? Audience.Private : subject;

    /// <summary>Returns the recipients of a local run.</summary>
    public RunSharing GetSharing(TrajectoryCommands.Record run)
    {
        var audience = run.Audience ?? GetDefaultAudience(run.Scope);
        var isUnsharedTask = run.Task is { IsShared: false };
        if (isUnsharedTask || !CanWrite(audience))
        {
            audience = Audience.PrivateTo(audience.Owner);
        }

        var isPrivateWork = isUnsharedTask || run.Scope.IsPrivateProject || run.Scope.UnlistedCheckout is not null;
        var forbidsOutline = Share == ShareMode.None || run.Audience is { IsPrivate: true } || isPrivateWork;
        var hasOutline = !forbidsOutline && !audience.IsPublic;
        var revealsTaskType = audience.IsPublic || (hasOutline && !run.HidesTaskType && TaskTypes.Contains(run.TaskType));
        var sharesResults = audience.CircleId is null || Directory.FindCircle(audience) is { SharesResults: true };
        var withheld = sharesResults ? Withheld.Nothing : GetWithheld(run);
        return new RunSharing(audience, hasOutline, revealsTaskType) { Withheld = run.Task is { IncludesResults: false } ? Withheld.Text : withheld };
    }

    /// <summary>Returns whether strangers may receive the counts and ratings of a run's public tools.</summary>
    public bool PublishesCounts(TrajectoryCommands.Record run) =>
        run.Adapter is null
            ? GetSharing(run) is { HasOutline: true } or { Audience.IsPublic: true }
            : Share == ShareMode.Public && GetSharing(run).Audience.IsPublic;

    /// <summary>Returns the audience of the lessons that the peer draws from a run. Nobody has read them, so they are never public.</summary>
    public Audience GetReflectionAudience(TrajectoryCommands.Record run) => GetReflectionAudience(run.Scope, run.Audience);

    /// <inheritdoc cref="GetReflectionAudience(TrajectoryCommands.Record)"/>
    public Audience GetReflectionAudience(ProjectScope scope, Audience? requested = null)
    {
        var audience = requested is { IsPublic: false } ? requested : Directory.In(scope).DefaultAudience;
        return CanWrite(audience) ? audience : Audience.PrivateTo(audience.Owner);
    }

    /// <summary>Returns the project that a derived lesson names. Another circle must not learn its name.</summary>
    public static string? GetProject(ProjectScope scope, Audience audience) => audience.IsPrivate || audience == scope.Audience ? scope.Project : null;

    /// <summary>Returns whether a run may hold the text of a stranger or of a web page.</summary>
    public bool HasOutsideText(TrajectoryCommands.Record run) =>
        run.Adapter is { HasOutsideLessons: true }
        || run.Steps.Any(step => IsOutside(step.Name, run))
        || (run.Task?.WorkerPeers ?? []).Any(peer => IsOutsidePeer(peer, run.Scope));

    /// <summary>Returns whether a tool of a run returns the text of a stranger or of a web page.</summary>
    public bool IsOutside(string tool, TrajectoryCommands.Record run)
    {
        if (StoredTrajectory.FindProvider(tool) is { } provider)
        {
            return IsOutsidePeer(provider, run.Scope) || WebTools.Contains(ReflectedCall.GetName(tool));
        }

        // Only an adapter is certain to name a stranger's tool by its ID.
        return WebTools.Contains(tool) || (run.Adapter is null && run.Scope.Origin >= Contracts.Wire.TextOrigin.Web);
    }

    /// <summary>Returns the audience of a run's lessons, or a refusal if the requested audience is outside the run's audience.</summary>
    /// <param name="requested">The requested audience, or null for the default.</param>
    /// <param name="scope">The caller's scope.</param>
    /// <param name="source">The audience of the run, or null if the request refers to no stored run.</param>
    public Reply<Audience> GetLessonAudience(Audience? requested, ProjectScope scope, Audience? source)
    {
        if (source is null or { IsPublic: true })
        {
            return requested ?? GetDefaultAudience(scope);
        }

        if (requested != source && !scope.Includes(source))
        {
            return ProjectScope.Outside(ErrorCodes.NotFound, "The run");
        }

        if (requested is null || requested == source || requested.IsPrivate)
        {
            return requested ?? source;
        }

        return new Refusal(
            ErrorCodes.InvalidParams,
            $"The run's audience is '{Directory.GetAudienceName(source)}', so its lessons cannot go to '{Directory.GetAudienceName(requested)}'. "
                + "Nothing was shared. Omit the audience, or submit the lessons without a reference to the run."
        );
    }

    /// <summary>Returns whether a record comes from this peer, from one of its circles or from a trusted peer.</summary>
    public bool IsTrusted(SignedEnvelope record) => Directory.IsTrusted(AuthorIdCache.GetString(record.Author), record.Audience);

    /// <summary>
    /// Returns whether a run is trusted. Outlines from this peer and from circle members are excluded, because the full runs arrive separately.
    /// </summary>
    public bool IsTrusted(StoredTrajectory run) =>
        run.IsOutline ? Directory.GetRelation(run.Author) == PeerRelation.Trusted : Directory.IsTrusted(run.Author, run.Audience);

    /// <summary>Returns whether a record comes from a stranger that is not blocked.</summary>
    public bool IsFromStranger(SignedEnvelope record) => IsFromStranger(AuthorIdCache.GetString(record.Author), record.Audience);

    /// <summary>Returns the runs that an agent may read, with the results of strangers' tools removed.</summary>
    public IReadOnlyList<StoredTrajectory> SelectTrusted(IEnumerable<StoredTrajectory> runs) => [.. runs.Where(IsTrusted).Select(RemoveUntrustedResults)];

    /// <summary>Returns the runs that an agent may read in a scope.</summary>
    public IReadOnlyList<StoredTrajectory> SelectTrusted(IEnumerable<StoredTrajectory> runs, ProjectScope scope) =>
        (this with { Directory = Directory.In(scope) }).SelectTrusted(runs.Where(run => run.IsIn(scope)));

    /// <summary>Returns the runs and outlines of strangers that are not blocked.</summary>
    public IReadOnlyList<StoredTrajectory> SelectFromStrangers(IEnumerable<StoredTrajectory> runs) =>
        [.. runs.Where(run => IsFromStranger(run.Author, run.Audience))];

    /// <summary>Returns a run without the results and error messages of strangers' tools.</summary>
    public StoredTrajectory RemoveUntrustedResults(StoredTrajectory run) => run.WithoutResultsOf(provider => !Directory.IsTrusted(provider));

    // Facts about an end user, or from local files, are not the agent's to share.
    private static Withheld GetWithheld(TrajectoryCommands.Record run) =>
        run switch
        {
            { HasDroppedSteps: true } => Withheld.Text,
            { SharesActions: true, User: null } when run.Steps?.Any(step => step?.Kind == StepKinds.Private) != true => Withheld.Results,
            _ => Withheld.Facts,
        };

    private bool IsOutsidePeer(string peerId, ProjectScope scope) => !Directory.In(scope).IsTrusted(peerId) || Directory.In(scope).NeedsReview(peerId);

    private bool IsFromStranger(string author, Audience audience) =>
        !Directory.IsTrusted(author, audience) && audience.CircleId is null && Directory.GetRelation(author) != PeerRelation.Blocked;
}
