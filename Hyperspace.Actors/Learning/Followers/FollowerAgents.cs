using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Followers;

/// <summary>
/// Serves remote agents in a follower (ADR-0106). It chooses their lessons from snapshots, and redacts and stores their runs and feedback. The leader
/// confirms each token, and learns of each change before it is acknowledged. This type is thread-safe.
/// </summary>
public sealed class FollowerAgents : IDisposable
{
    private const int MaxIdleAdapters = 16_384;

    // Adapters ask for a reflection after every run, and again while they are idle.
    private static readonly TimeSpan ReflectionInterval = TimeSpan.FromSeconds(1);

    private readonly ActorSystem _system;
    private readonly LeaderLink _leader;
    private readonly PostgresRunDatabase _database;
    private readonly SqlRunStore _store;
    private readonly RunComposer _composer;
    private readonly LessonSnapshots _snapshots;
    private readonly HoldoutGroups _groups;
    private readonly LearningAccess _access;
    private readonly TimeProvider _time;
    private readonly Dictionary<(string? TokenId, string TaskType, string Model), long> _askedAt = [];
    private readonly ConcurrentDictionary<string, bool> _admitted = [];

    /// <summary>Creates the service. The follower must have joined its cluster.</summary>
    public FollowerAgents(ActorSystem system, PeerIdentity identity, IPeerDirectory directory, PeerOptions options, TimeProvider time)
    {
        _system = system;
        _leader = new(system);
        _database = new(options.Database!.Url);
        _store = new(_database, new ExampleChanges(), time);
        _composer = new(identity, _store, contexts: null, time);
        _snapshots = new(_leader, directory, time);
        _groups = new(_store);
        _access = new(directory, new PublicTools(), options.Share);
        _time = time;
    }

    /// <summary>Opens a connection to the leader's remote listener.</summary>
    public ValueTask<Stream> ConnectToLeaderAsync(CancellationToken cancellationToken) =>
        _system.ConnectToLeaderAsync(ClusterConnection.AgentProtocol, cancellationToken);

    /// <summary>Returns whether a token was valid at its last request. This is no permission, because it may have been revoked since.</summary>
    public bool WasAdmitted(string secret) => _admitted.ContainsKey(Hash(secret));

    /// <summary>Returns the pass for one request. The refusal's code is <c>OPERATION_DENIED</c> for an invalid token.</summary>
    public async Task<Reply<AgentPass>> AdmitAsync(string secret)
    {
        var hash = Hash(secret);
        var pass = await _leader.EnqueueAsync<AgentPass>(new AgentMessages.Admit(hash)).ConfigureAwait(false);
        if (pass.IsRefused)
        {
            _admitted.TryRemove(hash, out _);
        }
        else if (_admitted.TryAdd(hash, true) && _admitted.Count > TokenLimits.MaxTokens)
        {
            _admitted.Clear();
        }

        // Without its lease, a follower may have outdated circles.
        return pass.IsRefused || PeerCluster.For(_system)!.MaySell ? pass : pass.Value with { Scope = null };
    }

    /// <inheritdoc cref="ContextBuilder.BuildAsync"/>
    public async Task<Reply<AgentLessons>> AdviseAsync(AgentPass pass, Occasion.Run run, Conversation? conversation)
    {
        var snapshot = await _snapshots.GetAsync(pass, run).ConfigureAwait(false);
        if (snapshot.Value is not { } offer)
        {
            return snapshot.Refusal!;
        }

        var playbook = new PlaybookKey(run.TaskType, pass.Scope!.Audience);
        var candidates = new EligibleLessons(
            SelectedLesson.From(offer.RankConventions(run)),
            SelectedLesson.From(offer.Advice),
            SelectedLesson.From(offer.FindRelated(run))
        );
        var built = ContextBuilder.Build(candidates, run, () => _groups.Assign(playbook, conversation, GetComparison(pass, playbook).Share, _time.GetUtcNow()));

        // These counts are statistics, so the agent does not wait for them.
        _ = _leader.ReportAsync(new AgentMessages.Delivered(pass.Scope, [.. built.Exposure.Lessons]));
        return built;
    }

    /// <summary>Records a conversation's run.</summary>
    public Task<Reply<TrajectoryRecorded>> RecordAsync(AgentPass pass, TrajectoryCommands.Record command) => GuardAsync(StoreAsync(pass, command));

    /// <inheritdoc cref="FeedbackExchange.SubmitAsync"/>
    public Task<Reply<FeedbackSaved>> SubmitAsync(AgentPass pass, RunFeedback submitted) => GuardAsync(RateAsync(pass, submitted));

    /// <summary>Asks the playbook's reflector for a prompt, unless the same adapter has just found none.</summary>
    public async Task<Reply<ReflectionBegun>> BeginReflectionAsync(ReflectionCommands.Begin begin)
    {
        var adapter = (begin.Scope.TokenId, begin.TaskType, begin.Model);
        lock (_askedAt)
        {
            if (begin.IsBackground && _askedAt.TryGetValue(adapter, out var at) && _time.GetElapsedTime(at) < ReflectionInterval)
            {
                return new ReflectionBegun(null, null, 0, null);
            }

            if (_askedAt.Count >= MaxIdleAdapters)
            {
                _askedAt.Clear();
            }

            _askedAt[adapter] = _time.GetTimestamp();
        }

        var begun = await _leader.AskAsync<ReflectionBegun>(new AgentMessages.BeginReflection(begin)).ConfigureAwait(false);
        if (begun.Value?.Id is not null)
        {
            lock (_askedAt)
            {
                _askedAt.Remove(adapter);
            }
        }

        return begun;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _leader.Dispose();
        _database.Dispose();
    }

    private static string Hash(string secret) => Convert.ToHexString(ScopedTokens.Hash(secret));

    private static AgentPass.Comparison GetComparison(AgentPass pass, PlaybookKey key) => pass.Comparisons.First(known => known.TaskType == key.TaskType);

    private async Task<Reply<T>> GuardAsync<T>(Task<Reply<T>> work)
        where T : class
    {
        try
        {
            return await work.ConfigureAwait(false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            _system.Log.Warning("Failed to store a run or its feedback. {0}", e.Message);
            return RunFile.ToRefusal(e);
        }
    }

    private async Task<Reply<TrajectoryRecorded>> StoreAsync(AgentPass pass, TrajectoryCommands.Record command)
    {
        var redacted = TrajectoryMapper.FromRecord(command, new Redactor(Audience.Private), _time.GetUtcNow());
        if (redacted.IsRefused)
        {
            return redacted.Refusal;
        }

        var confined = await ConfineAsync(pass, command).ConfigureAwait(false);
        if (confined.IsRefused)
        {
            return confined.Refusal;
        }

        command = confined.Value;
        var id = command.Adapter!.RunId ?? RunComposer.CreateId();
        var added = _composer.Compose(id, command, redacted.Value, _access with { CanWrite = _ => pass.CanWrite }, key => GetComparison(pass, key).ResumedMs);
        foreach (var call in added.FailedCalls)
        {
            var masked = await _leader
                .EnqueueAsync<AgentMessages.MaskError>(new AgentMessages.MaskError(command.Scope.Tenant, call.Error))
                .ConfigureAwait(false);
            if (masked.IsRefused)
            {
                return masked.Refusal;
            }

            call.Error = masked.Value.Error;
        }

        var run = await _store.AddAsync(added).ConfigureAwait(false);
        var erasure = CheckErasureAsync(command.User, command.Adapter.StartedAt, added.Run.Playbook, id);
        if (run is not null)
        {
            var hasEffects = run.Feedback.Count > 0 || command.Steps.Any(step => !step.Ok);
            await _leader
                .ReportAsync(
                    new AgentMessages.Recorded(run.Locator, command.Scope.Tenant, RecentWording.Extract(command), hasEffects, added.Failures is not null)
                )
                .ConfigureAwait(false);
        }

        return await erasure.ConfigureAwait(false) ?? _composer.Confirm(added, run);
    }

    // A run nearly always cites only its snapshot's lessons, which spares the leader a request.
    private async Task<Reply<TrajectoryCommands.Record>> ConfineAsync(AgentPass pass, TrajectoryCommands.Record run)
    {
        if (run.Exposure is not { Lessons.Count: > 0 } seen)
        {
            return run;
        }

        var snapshot = await _snapshots.GetAsync(pass, new(run.TaskType, Task: null, run.Adapter!.Tools, run.Adapter.Signatures)).ConfigureAwait(false);
        if (snapshot.Value is { } offer && seen.Lessons.All(offer.Contains))
        {
            return run;
        }

        var request = new AgentMessages.ConfineLessons(run.Scope, [.. seen.Lessons]);
        var cited = await _leader.EnqueueAsync<AgentMessages.ConfineLessons>(request).ConfigureAwait(false);
        return cited.IsRefused ? cited.Refusal : run with { Exposure = seen with { Lessons = cited.Value.Lessons } };
    }

    private async Task<Refusal?> CheckErasureAsync(string? user, DateTimeOffset? since, PlaybookKey playbook, string? runId)
    {
        if (user is null || since is null)
        {
            return null;
        }

        var check = new AgentMessages.CheckErasure(user, since.Value, playbook.TaskType, playbook.Audience, runId);
        return (await _leader.EnqueueAsync<AgentMessages.Noted>(check).ConfigureAwait(false)).Refusal;
    }

    // Only the leader rates a run again, because that can withdraw a lesson's evidence.
    private async Task<Reply<FeedbackSaved>> RateAsync(AgentPass pass, RunFeedback submitted)
    {
        var scope = pass.Scope!;
        var run = _store.Find(RunKeys.GetLocator(submitted.RunId));
        var feedback = FeedbackExchange.ToWire(submitted, scope, pass.TimeMs);
        var isFirst = run is { IsConversation: true, Feedback: [] } && run.IsIn(scope) && FeedbackExchange.MayRate(feedback, run);
        if (isFirst && await CheckErasureAsync(submitted.Rater, submitted.RatedAt, run!.Playbook, runId: null).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        if (!isFirst || await _store.RateAsync(run!.Locator, [feedback]).ConfigureAwait(false) is not [var change])
        {
            return await _leader.AskAsync<FeedbackSaved>(new AgentMessages.SubmitFeedback(submitted, scope)).ConfigureAwait(false);
        }

        var concernsTools =
            _store.FindContent(run.Number) is { } content
            && (content.Run.Steps.Any(step => !step.Ok) || RunEffects.GetToolOutcomes(change.Run, content, isFirst: false).Count > 0);
        IInternalMessage report =
            concernsTools || change.IsWithdrawn
                ? new AgentMessages.Rated(run.Locator, change.Before?.IsAccepted, change.Before is { IsReviewed: true }, change.IsWithdrawn)
                : new AgentMessages.Counted(run.Playbook.TaskType, run.Playbook.Audience, IsCompared: run.Share > 0);
        await _leader.ReportAsync(report).ConfigureAwait(false);
        return new FeedbackSaved(IsWaiting: false, run.Playbook.Audience);
    }
}
