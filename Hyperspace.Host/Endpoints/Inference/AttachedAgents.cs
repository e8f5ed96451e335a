using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Agents;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Holds the attached agents, bounds their memory, and records their open runs at a stop. This type is thread-safe.</summary>
internal sealed partial class AttachedAgents(IServiceProvider services, TimeProvider time, IHostApplicationLifetime lifetime, ILogger<AttachedAgents> logger)
    : IHostedService,
        IDisposable
{
    private const int SweepAfterBytes = ModelApiLimits.MaxOpenRunCharacters / 4;
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<Key, (AttachedAgent Agent, long UsedAt)> _agents = [];
    private ITimer? _timer;
    private long _unsweptBytes;

    /// <summary>Returns the agent for a request of some size.</summary>
    public AttachedAgent Get(ScopedToken token, ProjectScope scope, string taskType, long requestBytes)
    {
        var key = new Key(token.Id, scope.Confine(scope.Audience), taskType);
        lock (_gate)
        {
            var agent = _agents.GetValueOrDefault(key).Agent ?? Create(token, key);
            _agents[key] = (agent, time.GetTimestamp());
            if (_agents.Count > ModelApiLimits.MaxAttachedAgents)
            {
                Remove(_agents.MinBy(entry => entry.Value.UsedAt).Key);
            }

            _unsweptBytes += requestBytes;
            if (_unsweptBytes > SweepAfterBytes)
            {
                Sweep();
            }

            return agent;
        }
    }

    /// <summary>Returns the agents whose audience and task type satisfy a condition.</summary>
    public List<AttachedAgent> Find(Func<Audience, string, bool> isIncluded)
    {
        lock (_gate)
        {
            return [.. _agents.Where(entry => isIncluded(entry.Key.Audience, entry.Key.TaskType)).Select(entry => entry.Value.Agent)];
        }
    }

    /// <summary>Moves an erasure's open runs to the run store, which then deletes and counts them.</summary>
    public Task PrepareErasureAsync(ErasureTarget target) =>
        Task.WhenAll(Find(target.Covers).Select(agent => agent.RecordAsync(run => target.Names(run.Id, run.First.Options.User))));

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _timer = time.CreateTimer(state => _ = MaintainAsync(), null, SweepInterval, SweepInterval);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.WhenAll(Find((_, _) => true).Select(agent => agent.RecordAsync(_ => true)));

    public void Dispose()
    {
        _timer?.Dispose();
        Find((_, _) => true).ForEach(agent => agent.Runs.Reflection.Stop());
    }

    private AttachedAgent Create(ScopedToken token, Key key)
    {
        using var flow = ExecutionContext.SuppressFlow();
        var options = new MiddlewareOptions
        {
            TaskType = key.TaskType,
            MaxWait = ModelApiLimits.LessonTimeout,
            Time = time,
            OnWarning = warning => LogWarning(token.Name, warning),
        };
        return new(token, key.Audience, options, services.GetRequiredService<GatewayServices>(), lifetime.ApplicationStopping);
    }

    // A run can be corrected after a restart or an eviction has removed its agent.
    private async Task MaintainAsync()
    {
        try
        {
            Sweep();
            var tokens = services.GetRequiredService<ScopedTokens>();
            var taskTypes = (await tokens.ListAsync()).SelectMany(token => token.Grant?.TaskTypes ?? []).Distinct();
            foreach (var model in taskTypes.SelectMany(services.GetRequiredService<ReviewDesk>().ListAwaitedModels))
            {
                if (tokens.Find(model.TokenId) is { } token)
                {
                    RequestScope.Begin(ApiCaller.For(token) with { Audience = model.Playbook.Audience });
                    var scope = services.GetRequiredService<IPeerDirectory>().GetRequestScope();
                    Get(token, scope, model.Playbook.TaskType, requestBytes: 0).Resume(model, scope);
                }
            }
        }
        catch (Exception e) when (!lifetime.ApplicationStopping.IsCancellationRequested)
        {
            LogResumeFailed(e.Message);
        }
    }

    private void Remove(Key key)
    {
        _agents.Remove(key, out var entry);
        entry.Agent.Runs.EndSuspended((_, _) => true);
        entry.Agent.Runs.Reflection.Stop();
    }

    private void Sweep()
    {
        lock (_gate)
        {
            _unsweptBytes = 0;
            _agents.Keys.Where(key => _agents[key].Agent.IsRevoked).ToList().ForEach(Remove);

            // The agents that hold the most lose their open runs, so one tenant cannot end another's.
            var total = 0L;
            var sizes = _agents.Values.Select(entry => (entry.Agent.Runs, Size: entry.Agent.Runs.MeasureSuspended(ChatTurns.Measure)));
            foreach (var (runs, size) in sizes.OrderBy(agent => agent.Size))
            {
                total += size;
                runs.EndSuspended((_, since) => total > ModelApiLimits.MaxOpenRunCharacters || time.GetElapsedTime(since) > RunTracker.MaxIdle);
            }
        }
    }

    [LoggerMessage(EventId = 4090, Level = LogLevel.Warning, Message = "Agent of the token '{Token}': {Warning}")]
    private partial void LogWarning(string token, string warning);

    [LoggerMessage(EventId = 4091, Level = LogLevel.Warning, Message = "Failed to look for unread corrections. Retrying in a minute: {Reason}")]
    private partial void LogResumeFailed(string reason);

    private sealed record Key(string TokenId, Audience Audience, string TaskType);
}
