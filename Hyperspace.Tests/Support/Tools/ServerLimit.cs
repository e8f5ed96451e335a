using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

/// <summary>The rate limit of a test's server, which answers the excess requests of each window with status 429.</summary>
internal sealed class ServerLimit(TimeProvider time)
{
    public const string EmptyAccount = """{"error":{"message":"You exceeded your current quota.","type":"insufficient_quota","code":"insufficient_quota"}}""";

    private readonly Lock _gate = new();
    private readonly Queue<DateTimeOffset> _recent = [];

    public int PerWindow { get; set; } = int.MaxValue;

    public int WindowSeconds { get; set; } = 1;

    /// <summary>The time before which the server admits nothing.</summary>
    public DateTimeOffset ClosedUntil { get; set; }

    /// <summary>The header's value, or null for no header.</summary>
    public string? RetryAfter { get; set; } = "1";

    public string Body { get; set; } = "Too many requests";

    /// <summary>The number of requests that got status 429.</summary>
    public int Refused { get; private set; }

    /// <summary>Admits nothing for a time, which <c>Retry-After</c> states.</summary>
    public void CloseFor(int seconds) => (ClosedUntil, RetryAfter) = (time.GetUtcNow().AddSeconds(seconds), $"{seconds}");

    public void Protect(WebApplication app) => app.Use((context, next) => TryAdmit() ? next(context) : RefuseAsync(context.Response));

    private bool TryAdmit()
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            while (_recent.TryPeek(out var oldest) && oldest <= now.AddSeconds(-WindowSeconds))
            {
                _recent.Dequeue();
            }

            if (now < ClosedUntil || _recent.Count >= PerWindow)
            {
                Refused++;
                return false;
            }

            _recent.Enqueue(now);
            return true;
        }
    }

    private Task RefuseAsync(HttpResponse response)
    {
        response.StatusCode = StatusCodes.Status429TooManyRequests;
        response.Headers.Date = $"{time.GetUtcNow():R}";
        response.Headers.RetryAfter = RetryAfter;
        return response.WriteAsync(Body);
    }
}
