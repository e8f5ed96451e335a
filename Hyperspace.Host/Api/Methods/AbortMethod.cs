using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>recursive.abort</c>. It ignores a closed connection, because its client may be exiting.</summary>
internal sealed class AbortMethod(PeerActors actors, InterruptedCalls calls, TimeProvider time) : IApiMethods
{
    private const int MaxLookups = 5;
    private static readonly TimeSpan LookupInterval = TimeSpan.FromMilliseconds(250);

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.RecursiveAbort request, CancellationToken _) => AbortAsync(request))];

    private async Task<Dto.AbortedWork> AbortAsync(Dto.RecursiveAbort request)
    {
        var ids = (request.TaskKeys ?? []).Select(key => TaskMethods.DeriveTaskId(key, actors.Scope)).Union(request.TaskIds ?? []);
        var resumed = (request.ResumedIds ?? []).Select(id => new Target(TaskIds.GetSuccessor(new(id)), IsResumption: true));
        var tasks = CancelTasksAsync([.. ids.Select(id => new Target(new(id), IsResumption: false)), .. resumed]);
        var found = Task.WhenAll((request.Calls ?? []).Reverse().Select(CancelCallAsync));
        await Task.WhenAll(tasks, found);
        return new(await tasks, (await found).Count(isFound => isFound));
    }

    private async Task<bool> CancelCallAsync(Dto.AbortedCall call)
    {
        var session = await actors.GetSessionAsync(call.SessionId, CancellationToken.None);
        return await calls.CancelAsync(session.Id, call.IdempotencyKey);
    }

    // This request uses another connection, so it can overtake the request that starts a task.
    private async Task<int> CancelTasksAsync(List<Target> missing)
    {
        var canceled = 0;
        for (var lookup = 0; lookup < MaxLookups && missing.Count > 0; lookup++)
        {
            await Task.Delay(lookup == 0 ? TimeSpan.Zero : LookupInterval, time);
            var views = await Task.WhenAll(missing.Select(FindAsync));
            var found = views.OfType<TaskView>().DistinctBy(task => task.Id);
            missing = [.. missing.Where((_, index) => views[index] is null)];

            // Running tasks are last, because each frees a slot for a waiting one.
            foreach (var group in found.GroupBy(task => task.Steps.Any(step => step.Status == WorkStatus.Working)).OrderBy(group => group.Key))
            {
                var ended = await Task.WhenAll(group.Select(task => actors.AskTasksAsync<TaskView>(new TaskCommands.Cancel(task.Id))));
                canceled += ended.Count(task => task.Status == WorkStatus.Canceled);
            }
        }

        return canceled;
    }

    private async Task<TaskView?> FindAsync(Target target)
    {
        try
        {
            var task = await actors.AskTasksUnsyncedAsync(new TaskCommands.Get(target.Id));
            var isResumedAgain = target.IsResumption && task.Status is WorkStatus.Failed or WorkStatus.Canceled;
            return isResumedAgain ? await FindAsync(target with { Id = TaskIds.GetSuccessor(task.Id) }) : task;
        }
        catch (JsonRpcException e) when (e.StableCode == ErrorCodes.NotFound)
        {
            return null;
        }
    }

    private readonly record struct Target(TaskId Id, bool IsResumption);
}
