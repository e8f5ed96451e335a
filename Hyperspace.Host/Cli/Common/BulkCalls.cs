using System.Runtime.CompilerServices;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Calls a method for many items, with a batch of them in flight. The items of a batch share their wait for the disk and for other members.</summary>
internal static class BulkCalls
{
    // A playbook saves its lessons in turn, and the last call of a batch must not time out.
    private const int MaxCalls = 32;

    // A character has at most three bytes.
    private const int MaxLength = ApiLimits.MaxRequestBytes / 4;

    /// <summary>
    /// Starts the calls in order, and returns each item with its completed call. A batch's failures come after its successes, so a caller that stops at
    /// a failure has seen every confirmed change. No further batch is sent then.
    /// </summary>
    /// <param name="api">The client.</param>
    /// <param name="items">The items.</param>
    /// <param name="toRequest">Returns an item's request.</param>
    /// <param name="cancellationToken">Cancels the batch in flight, whose calls may still take effect.</param>
    /// <param name="getKeys">Returns an item's keys. An item is sent only after the earlier items with one of its keys have ended.</param>
    public static async IAsyncEnumerable<(TItem Item, Task<TResult> Call)> CallEachAsync<TItem, TResult>(
        this ApiClient api,
        IEnumerable<TItem> items,
        Func<TItem, IRequest<TResult>> toRequest,
        [EnumeratorCancellation] CancellationToken cancellationToken,
        Func<TItem, object?[]>? getKeys = null
    )
    {
        foreach (var batch in Split(items.Select(ToCall)))
        {
            var results = await api.CallBatchAsync<TResult>(batch.ConvertAll(call => (call.Method, call.Parameters)), cancellationToken);
            foreach (var ended in batch.Zip(results, (call, result) => (call.Item, Call: result)).OrderBy(ended => ended.Call.IsFaulted))
            {
                yield return ended;
            }
        }

        Call<TItem> ToCall(TItem item)
        {
            var request = toRequest(item);
            var parameters = JsonSerializer.Serialize<object>(request, ApiJson.Options);
            return new(item, ApiClient.GetMethod(request.GetType()), parameters, [.. (getKeys?.Invoke(item) ?? []).OfType<object>()]);
        }
    }

    private static IEnumerable<List<Call<TItem>>> Split<TItem>(IEnumerable<Call<TItem>> calls)
    {
        List<Call<TItem>> batch = [];
        foreach (var call in calls)
        {
            var isFull = batch.Count == MaxCalls || batch.Sum(other => other.Parameters.Length) + call.Parameters.Length > MaxLength;
            if (batch.Count > 0 && (isFull || batch.Exists(other => other.Keys.Any(call.Keys.Contains))))
            {
                yield return batch;
                batch = [];
            }

            batch.Add(call);
        }

        if (batch.Count > 0)
        {
            yield return batch;
        }
    }

    private sealed record Call<TItem>(TItem Item, string Method, string Parameters, object[] Keys);
}
