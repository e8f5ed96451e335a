using Hyperspace.Client;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Tells a client how its call goes, when it asked for that by a progress token.</summary>
internal static class CallProgress
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);

    /// <summary>What a call comes to. Until then the client is told every three seconds.</summary>
    /// <param name="request">The call.</param>
    /// <param name="call">Its answer.</param>
    /// <param name="say">What is being done for it, in a sentence.</param>
    /// <param name="cancellationToken">The client gives the call up.</param>
    public static async Task<CallToolResult> TellAsync(
        RequestContext<CallToolRequestParams> request,
        Task<CallToolResult> call,
        Func<CancellationToken, Task<string>> say,
        CancellationToken cancellationToken
    )
    {
        if (request.Params?.ProgressToken is not { } token)
        {
            return await call;
        }

        for (var seconds = Interval.TotalSeconds; await Task.WhenAny(call, Task.Delay(Interval, cancellationToken)) != call; seconds += Interval.TotalSeconds)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                break;
            }

            // Nobody knows how long it takes: what grows is the time, and there is no total.
            var value = new ProgressNotificationValue { Progress = (float)seconds, Message = await MessageAsync(say, cancellationToken) };
            await request.Server.NotifyProgressAsync(token, value, cancellationToken: cancellationToken);
        }

        return await call;
    }

    private static async Task<string?> MessageAsync(Func<CancellationToken, Task<string>> say, CancellationToken cancellationToken)
    {
        try
        {
            return await say(cancellationToken);
        }
        catch (HyperspaceException)
        {
            // The call goes on, and its own answer says what came of it: without that an agent would begin it again.
            return null;
        }
    }
}
