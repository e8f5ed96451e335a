using System.Net;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.RateLimits;

/// <summary>
/// Repeats HTTP requests that get status 429, within the deadline of the current <see cref="RateLimitScope"/>. Every client of tools, agents, imports and paid
/// fetches sends through this type. A line exists only while requests use it, so the limits on calls also bound the lines. This type is thread-safe.
/// </summary>
internal sealed class RateLimitQueue
{
    private const int MaxErrorBytes = 1024 * 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Origin, string Partition), RateLimitLine> _lines = [];

    /// <summary>Sends a request until the server accepts it. Returns status 429 if waiting cannot help before the deadline.</summary>
    /// <param name="url">The request's URL.</param>
    /// <param name="send">Sends the request once.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <param name="isFinal">Returns whether a response with status 429 has had an effect, so that the request must not be repeated.</param>
    public async Task<HttpResponseMessage> SendAsync(
        Uri url,
        Func<Task<HttpResponseMessage>> send,
        CancellationToken cancellationToken,
        Predicate<HttpResponseMessage>? isFinal = null
    )
    {
        if (RateLimitScope.Current is not { Stop.IsCancellationRequested: false } scope)
        {
            return await send().ConfigureAwait(false);
        }

        var key = (url.GetOrigin(), scope.Partition);
        var line = JoinExisting(key);
        var startedAt = scope.Time.GetUtcNow();
        var turns = 0;
        try
        {
            for (var isRepeat = false; ; isRepeat = true)
            {
                if (line is not null && (isRepeat || scope.CanWaitFor(line.Limit)))
                {
                    // A request keeps its place once. If the server refuses it again, the cause may be the request itself, which must not block the others.
                    var hasTurn = await WaitAsync(line, scope, goesFirst: turns % 2 == 1, cancellationToken).ConfigureAwait(false);
                    turns++;

                    // A limit that outlasts the deadline may not apply to this request, so each request is sent at least once while there is time.
                    if (hasTurn is null || (hasTurn == false && isRepeat))
                    {
                        return Fail(scope, GetLastLimit(line), CreateResponse(url, line.Limit, scope.Time));
                    }
                }

                scope.OnSending();
                var response = await send().ConfigureAwait(false);
                if (response.StatusCode != HttpStatusCode.TooManyRequests || isFinal?.Invoke(response) == true)
                {
                    line?.OnAnswered();
                    return response;
                }

                scope.OnRefused();
                var kind = await ClassifyAsync(response, cancellationToken).ConfigureAwait(false);
                if (kind != FaultKind.Busy)
                {
                    line?.OnAnswered();
                    return Fail(scope, new(kind, scope.Time.GetUtcNow()), response);
                }

                line ??= Join(key, scope.Time);
                var limit = line.Pause(ProviderFault.ReadRetryAfter(response.Headers, scope.Time));
                if (!scope.CanWaitFor(limit))
                {
                    return Fail(scope, GetLastLimit(line), response);
                }

                response.Dispose();
            }
        }
        finally
        {
            Leave(key, line);
        }

        // The line is moving if the server has run a request meanwhile, and a new wait of the same length would reach the next.
        RateLimit GetLastLimit(RateLimitLine waited) =>
            waited.Limit with
            {
                IsBacklog = waited.AnsweredAt > startedAt && waited.Limit.RetryAt - scope.Time.GetUtcNow() < scope.Deadline - startedAt,
            };
    }

    /// <summary>Returns whether the request has its turn, or null if the deadline has passed or the peer is stopping.</summary>
    private static async Task<bool?> WaitAsync(RateLimitLine line, RateLimitScope scope, bool goesFirst, CancellationToken cancellationToken)
    {
        scope.Record(line.Limit);
        var left = scope.Deadline - scope.Time.GetUtcNow();
        var draining = scope.HasRunNothing ? scope.Draining : CancellationToken.None;
        using var wait = new TimedCancellation(left > TimeSpan.Zero ? left : TimeSpan.Zero, scope.Time, scope.Stop, draining, cancellationToken);
        try
        {
            return await line.WaitAsync(scope.Deadline, goesFirst, wait.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (wait.TimedOut || draining.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Reads the cause from the response's body, and leaves a copy of the body for the caller.</summary>
    private static async Task<FaultKind> ClassifyAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        using var original = response.Content;
        var stream = await original.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        var body = await BoundedReader.ReadAsync(stream, MaxErrorBytes, cancellationToken).ConfigureAwait(false) ?? [];
        response.Content = new ByteArrayContent(body) { Headers = { ContentType = original.Headers.ContentType } };
        return ProviderFault.Read((int)response.StatusCode, body, key: null).Kind;
    }

    private static HttpResponseMessage CreateResponse(Uri url, RateLimit limit, TimeProvider time) =>
        new(HttpStatusCode.TooManyRequests)
        {
            RequestMessage = new() { RequestUri = url },
            Headers = { RetryAfter = new(limit.GetRetryAfter(time.GetUtcNow())!.Value) },
        };

    private static HttpResponseMessage Fail(RateLimitScope scope, RateLimit limit, HttpResponseMessage response)
    {
        scope.OnFailed();
        scope.Record(limit);
        return response;
    }

    private RateLimitLine? JoinExisting((string, string) key)
    {
        lock (_gate)
        {
            var line = _lines.GetValueOrDefault(key);
            line?.Members += 1;
            return line;
        }
    }

    private RateLimitLine Join((string, string) key, TimeProvider time)
    {
        lock (_gate)
        {
            return JoinExisting(key) ?? (_lines[key] = new(time) { Members = 1 });
        }
    }

    private void Leave((string, string) key, RateLimitLine? line)
    {
        if (line is null)
        {
            return;
        }

        lock (_gate)
        {
            line.Members--;
            if (line.Members == 0)
            {
                _lines.Remove(key);
                line.Dispose();
            }
        }
    }
}
