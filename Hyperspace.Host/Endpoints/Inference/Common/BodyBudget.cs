namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Bounds the bytes of the request bodies in memory. A tenant gets half of what the others leave, and then waits. This type is thread-safe.</summary>
internal sealed class BodyBudget(long maxBytes = ModelApiLimits.MaxBytesInFlight)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _byTenant = [];
    private readonly List<(string Tenant, long Bytes, TaskCompletionSource Admitted)> _waiting = [];
    private long _total;

    /// <exception cref="OperationCanceledException">The wait was canceled, and nothing was acquired.</exception>
    public async Task AcquireAsync(string tenant, long bytes, CancellationToken cancellationToken)
    {
        var admitted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            _waiting.Add((tenant, bytes, admitted));
            Admit();
        }

        await using var canceling = cancellationToken.Register(() => admitted.TrySetCanceled(cancellationToken));
        await admitted.Task;
    }

    public void Release(string tenant, long bytes)
    {
        lock (_gate)
        {
            Add(tenant, -bytes);
            Admit();
        }
    }

    private void Admit()
    {
        foreach (var (tenant, bytes, admitted) in _waiting)
        {
            if (_byTenant.GetValueOrDefault(tenant) + bytes <= maxBytes - _total - bytes && admitted.TrySetResult())
            {
                Add(tenant, bytes);
            }
        }

        _waiting.RemoveAll(request => request.Admitted.Task.IsCompleted);
    }

    private void Add(string tenant, long bytes)
    {
        _total += bytes;
        _byTenant.Remove(tenant, out var used);
        if (used + bytes != 0)
        {
            _byTenant[tenant] = used + bytes;
        }
    }
}
