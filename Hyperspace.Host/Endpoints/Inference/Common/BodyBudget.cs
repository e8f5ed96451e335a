namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Bounds the bytes of the request bodies in memory, in total and for each token. Further requests wait unread. This type is thread-safe.</summary>
internal sealed class BodyBudget(long maxBytes = ModelApiLimits.MaxBytesInFlight, long maxTokenBytes = ModelApiLimits.MaxTokenBytesInFlight)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _byToken = [];
    private readonly List<(string Token, long Bytes, TaskCompletionSource Admitted)> _waiting = [];
    private long _total;

    /// <exception cref="OperationCanceledException">The wait was canceled, and nothing was acquired.</exception>
    public async Task AcquireAsync(string token, long bytes, CancellationToken cancellationToken)
    {
        var admitted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            _waiting.Add((token, bytes, admitted));
            Admit();
        }

        await using var canceling = cancellationToken.Register(() => admitted.TrySetCanceled(cancellationToken));
        await admitted.Task;
    }

    public void Release(string token, long bytes)
    {
        lock (_gate)
        {
            Add(token, -bytes);
            Admit();
        }
    }

    private void Admit()
    {
        foreach (var (token, bytes, admitted) in _waiting)
        {
            if (_total + bytes <= maxBytes && _byToken.GetValueOrDefault(token) + bytes <= maxTokenBytes && admitted.TrySetResult())
            {
                Add(token, bytes);
            }
        }

        _waiting.RemoveAll(request => request.Admitted.Task.IsCompleted);
    }

    private void Add(string token, long bytes)
    {
        _total += bytes;
        _byToken.Remove(token, out var used);
        if (used + bytes != 0)
        {
            _byToken[token] = used + bytes;
        }
    }
}
