using System.Collections.Concurrent;
using Akka.Actor;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Followers;

/// <summary>
/// Serves remote agents in a follower. It chooses their lessons from snapshots, and redacts and stores their runs and feedback. The leader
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
    private readonly RunRecorder _recorder;
    private readonly ILogger<AgentService> _log;
    private readonly LessonSnapshots _snapshots;
    private readonly HoldoutGroups _groups;
    private readonly LearningAccess _access;
    private readonly TimeProvider _time;
    private readonly Dictionary<(string? TokenId, string TaskType, string Model), long> _askedAt = [];
    private readonly ConcurrentDictionary<string, bool> _admitted = [];

    /// <summary>Creates the service. The follower must have joined its cluster.</summary>
    public FollowerAgents(
        ActorSystem system,
        PeerIdentity identity,
        IPeerDirectory directory,
        PeerOptions options,
        TimeProvider time,
        ILogger<AgentService> log
    )
    {
        _system = system;
        _leader = new(system);
        _database = new(options.Database!.Url);
        _store = new(_database, new ExampleChanges(), time);
        _log = log;
        _recorder = new(identity, _store, contexts: null, time);
        _snapshots = new(_leader, directory, time);
        _groups = new(_store);
        _access = new(directory, new NoPublicTools(), options.Share);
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

    /// <summary>Returns the service for a request whose pass has a scope.</summary>
    public AgentService For(AgentPass pass) => new(_recorder, new(_store), new RemoteLeader(this, pass), _log);

    /// <inheritdoc/>
    public void Dispose()
    {
        _leader.Dispose();
        _database.Dispose();
    }

    private static string Hash(string secret) => Convert.ToHexString(ScopedTokens.Hash(secret));

    /// <summary>Asks the playbook's reflector for a prompt, unless the same adapter has just found none.</summary>
    private async Task<Reply<ReflectionBegun>> BeginReflectionAsync(ReflectionCommands.Begin begin)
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

    /// <summary>The leader's state for one request. The pass and the snapshots answer what they can, and the rest goes through the link.</summary>
    private sealed class RemoteLeader(FollowerAgents follower, AgentPass pass) : ILeader
    {
        public LearningAccess Access => follower._access with { CanWrite = _ => pass.CanWrite };

        private LeaderLink Link => follower._leader;

        public long NextTime() => pass.TimeMs;

        public long GetResumedMs(PlaybookKey playbook) => GetComparison(playbook).ResumedMs;

        public async Task<Reply<AgentLessons>> AdviseAsync(
            ProjectScope scope,
            Occasion.Run run,
            Conversation? conversation,
            CancellationToken cancellationToken
        )
        {
            var snapshot = await follower._snapshots.GetAsync(pass with { Scope = scope }, run).ConfigureAwait(false);
            if (snapshot.Value is not { } offer)
            {
                return snapshot.Refusal!;
            }

            var playbook = new PlaybookKey(run.TaskType, scope.Audience);
            var candidates = new EligibleLessons(
                SelectedLesson.From(offer.RankConventions(run)),
                SelectedLesson.From(offer.Advice),
                SelectedLesson.From(offer.FindRelated(run)),
                message => SelectedLesson.From(offer.Match(message))
            );
            var built = ContextBuilder.Build(candidates, run, () =>
                follower._groups.Assign(playbook, conversation, GetComparison(playbook).Share, follower._time.GetUtcNow())
            );

            // These counts are statistics, so the agent does not wait for them.
            _ = Link.ReportAsync(new AgentMessages.Delivered(scope, [.. built.Exposure.Lessons]));
            return built;
        }

        public Task<Reply<ReflectionBegun>> BeginReflectionAsync(ReflectionCommands.Begin begin, CancellationToken cancellationToken) =>
            follower.BeginReflectionAsync(begin);

        // Most runs claim only their snapshot's lessons, which spares the leader a request.
        public async Task<Reply<AgentMessages.RunClaims>> CheckClaimsAsync(TrajectoryCommands.Record run, AgentMessages.RunClaims claims)
        {
            if (await ClaimsOnlySnapshotAsync().ConfigureAwait(false))
            {
                return claims;
            }

            return await Link.EnqueueAsync<AgentMessages.RunClaims>(claims).ConfigureAwait(false);

            async Task<bool> ClaimsOnlySnapshotAsync()
            {
                if (claims is not { Errors: [], Calls: [] })
                {
                    return false;
                }

                if (claims.Lessons is [])
                {
                    return true;
                }

                var offer = new Occasion.Run(run.TaskType, Task: null, run.Adapter!.Tools, run.Adapter.Signatures);
                var snapshot = await follower._snapshots.GetAsync(pass, offer).ConfigureAwait(false);
                return snapshot.Value is { } lessons && claims.Lessons.All(lessons.Contains);
            }
        }

        public Task<Refusal?> CheckErasureAsync(AgentMessages.CheckErasure check) => Link.ReportAsync(check);

        public async Task<Refusal?> ReportRunAsync(AgentMessages.Recorded recorded)
        {
            var refusal = await Link.ReportAsync(recorded).ConfigureAwait(false);
            return recorded.Erasure is null ? null : refusal;
        }

        public async Task<Refusal?> ReportRatingAsync(RunRated change)
        {
            var run = change.Run;
            var concernsTools =
                follower._store.FindContent(run.Number) is { } content
                && (content.Run.Steps.Any(step => !step.Ok) || RunEffects.GetToolOutcomes(run, content, isFirst: false) is not null);
            IInternalMessage report =
                concernsTools || change.IsWithdrawn
                    ? new AgentMessages.Rated(run.Locator, change.Before?.IsAccepted, change.Before is { IsReviewed: true }, change.IsWithdrawn)
                    : new AgentMessages.Counted(run.Playbook.TaskType, run.Playbook.Audience, IsCompared: run.Share > 0);
            await Link.ReportAsync(report).ConfigureAwait(false);
            return null;
        }

        public Task<Reply<FeedbackSaved>> SubmitAsync(RunFeedback submitted, ProjectScope scope) =>
            Link.AskAsync<FeedbackSaved>(new AgentMessages.SubmitFeedback(submitted, scope));

        private AgentPass.Comparison GetComparison(PlaybookKey key) => pass.Comparisons.First(known => known.TaskType == key.TaskType);
    }

    // Only the leader publishes runs and lessons.
    private sealed class NoPublicTools : IPublicTools
    {
        public bool Contains(string toolId) => false;

        public bool HasName(string name) => false;
    }
}
