using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

internal enum CallStatus
{
    Pending,
    Ok,
    Failed,
    Denied,

    /// <summary>A person approved a hosted call, which has yet to run.</summary>
    Approved,
}

/// <summary>A tool call. Its output is the result, the error of a failed call, or a person's reason for a denial.</summary>
internal sealed record ObservedCall(string Id, string Name, string Input, string? Output = null, CallStatus Status = CallStatus.Pending)
{
    private const int MinUniqueIdLength = 16;

    /// <summary>Whether the ID is random. Some servers number the calls of every conversation, as in <c>call_0</c> or <c>functions.find:0</c>.</summary>
    public bool HasUniqueId => Id.Length >= MinUniqueIdLength && !Id.Contains(':', StringComparison.Ordinal);

    /// <summary>The model's request, whose identity tells apart the equal calls of concurrent runs. Null if it is unknown.</summary>
    public FunctionCallContent? Request { get; init; }

    public static string Describe(IEnumerable<ObservedCall> calls) => string.Join('\n', calls.Select(call => $"{call.Name}({call.Input})"));

    /// <summary>Returns this call's execution: by its request, or else by its result, or else by its arguments.</summary>
    public ObservedCall? FindExecution(IEnumerable<ObservedCall> executions)
    {
        var named = executions.Where(execution => execution.Name == Name).ToList();
        return named.Find(execution => execution.Request is not null && (execution.Request == Request || (HasUniqueId && execution.Id == Id)))
            ?? named.Find(execution => execution.Input == Input && Output is not null && execution.Output == Output)
            ?? named.Find(execution => execution.Input == Input && execution.Request is null);
    }
}

/// <summary>Holds the results of wrapped tools until their runs read them. This type is thread-safe.</summary>
internal sealed class ObservedCallLog
{
    private const int MaxEntries = 1000;
    private readonly Lock _gate = new();
    private readonly List<ObservedCall> _entries = [];

    public AITool Wrap(AITool tool) => tool is AIFunction function ? new ObservedFunction(function, this) : tool;

    public bool IsRunning(ObservedCall call)
    {
        lock (_gate)
        {
            return call.FindExecution(_entries.Where(entry => entry.Status == CallStatus.Pending)) is not null;
        }
    }

    /// <summary>Removes and returns the result of a call, if a wrapped tool has completed it.</summary>
    public ObservedCall? Take(ObservedCall call)
    {
        lock (_gate)
        {
            var entry = call.FindExecution(_entries.Where(entry => entry.Status != CallStatus.Pending));
            return entry is not null && _entries.Remove(entry) ? entry with { Id = call.Id } : null;
        }
    }

    private void Add(ObservedCall entry, ObservedCall? replaced = null)
    {
        lock (_gate)
        {
            _entries.Remove(replaced!);
            _entries.RemoveRange(0, Math.Max(0, _entries.Count + 1 - MaxEntries));
            _entries.Add(entry);
        }
    }

    private sealed class ObservedFunction(AIFunction inner, ObservedCallLog log) : DelegatingAIFunction(inner)
    {
        protected override async ValueTask<object?> InvokeCoreAsync(AIFunctionArguments arguments, CancellationToken cancellationToken)
        {
            var call = ToolLoop.GetExecution(Name, arguments);
            log.Add(call);
            try
            {
                var result = await base.InvokeCoreAsync(arguments, cancellationToken).ConfigureAwait(false);
                log.Add(ChatTranscript.WithOutput(call, result), call);
                return result;
            }
            catch (Exception e)
            {
                log.Add(call with { Output = e.Message, Status = CallStatus.Failed }, call);
                throw;
            }
        }
    }
}
