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

    /// <summary>Whether the ID is random. Some servers number the calls of every conversation from 0.</summary>
    public bool HasUniqueId => Id.Length >= MinUniqueIdLength;

    public static string Describe(IEnumerable<ObservedCall> calls) => string.Join('\n', calls.Select(call => $"{call.Name}({call.Input})"));
}

/// <summary>Holds the results of wrapped tools until their runs read them. A function does not receive its call's ID. This type is thread-safe.</summary>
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
            return _entries.Exists(entry => entry.Status == CallStatus.Pending && Matches(entry, call));
        }
    }

    /// <summary>Removes and returns the result of a call, if a wrapped tool has completed it.</summary>
    public ObservedCall? Take(ObservedCall call)
    {
        lock (_gate)
        {
            var entry = _entries.Find(entry => entry.Status != CallStatus.Pending && Matches(entry, call));
            return entry is not null && _entries.Remove(entry) ? entry with { Id = call.Id } : null;
        }
    }

    private static bool Matches(ObservedCall entry, ObservedCall call) => entry.Name == call.Name && entry.Input == call.Input;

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
            var call = new ObservedCall("", Name, ChatTranscript.ToText(arguments));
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
