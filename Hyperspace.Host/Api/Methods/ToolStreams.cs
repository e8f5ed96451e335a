using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>tool.stream</c> API method.</summary>
internal static class ToolStreams
{
    private const int MaxBufferedCharacters = 1024 * 1024;
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Runs a streaming tool call. Tokens are sent to the client as notifications, or buffered into the result if the connection does not support
    /// notifications.
    /// </summary>
    public static async Task<Dto.StreamResult> ServeAsync(
        Dto.ToolStream request,
        INotificationSink? client,
        PeerActors actors,
        ActorSystem system,
        CancellationToken cancellationToken
    )
    {
        var session = await actors.GetSessionAsync(request.SessionId, cancellationToken);
        var stream = CreateCommand(request, session.Budget.Max.Currency, actors.Scope);
        var text = new StringBuilder();
        var total = 0L;
        var ended = new TaskCompletionSource<object>(TaskCreationOptions.RunContinuationsAsynchronously);
        var tools = await actors.GetAsync<ActorKeys.Tools>(cancellationToken);
        Func<StreamedTokens, Task<bool>> onTokens = OnTokensAsync;
        var receiver = system.StartTemporaryChild(Component.Api, ActorProps.Create(() => new StreamReceiverActor(tools, stream, onTokens, ended)));
        try
        {
            var outcome = await ended.Task.WaitAsync(stream.Timeout + TimeoutMargin, system.GetClock(), cancellationToken);
            return outcome switch
            {
                InvocationResult result => new Dto.StreamResult(
                    result.Ok,
                    client is null ? text.ToString() : null,
                    result.Error,
                    result.Duration.TotalMilliseconds,
                    result.Cost.ToDecimal(),
                    total,
                    ApiResults.From(result.Receipt)
                ),
                Refusal refusal => throw JsonRpcException.FromRefusal(refusal),
                var other => throw new InvalidOperationException($"Unexpected stream result type: {other.GetType().Name}."),
            };
        }
        finally
        {
            // If the client disconnected, keep the receiver running. It stops when the stream ends.
            if (cancellationToken.IsCancellationRequested)
            {
                tools.Tell(new ToolCommands.Abort(stream.SessionId, stream.CallId!), ActorRefs.NoSender);
            }
            else
            {
                system.Stop(receiver);
            }
        }

        // Paid tokens must not be dropped, so a client that reads too slowly pauses or ends the stream.
        async Task<bool> OnTokensAsync(StreamedTokens tokens)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                return false;
            }

            total = tokens.Total;
            if (client is not null)
            {
                return await client.NotifyAsync(new Dto.ToolTokens(request.StreamId, tokens.Texts, tokens.Total, tokens.Cost.ToDecimal()));
            }

            text.AppendJoin("", tokens.Texts);
            return text.Length <= MaxBufferedCharacters;
        }
    }

    private static ToolCommands.Stream CreateCommand(Dto.ToolStream request, Contracts.Money.Currency currency, Contracts.Circles.ProjectScope scope)
    {
        var perVoucher = request.TokensPerVoucher ?? Math.Max(1, request.TokensAhead / 2);
        if (perVoucher > request.TokensAhead)
        {
            throw JsonRpcException.BadParams($"'tokensPerVoucher' must not exceed 'tokensAhead' ({request.TokensAhead}).");
        }

        return new ToolCommands.Stream(
            new ToolId(request.ToolId),
            request.Params.ToText() ?? "{}",
            new SessionId(request.SessionId),
            request.MaxCost.ToAmount(currency),
            request.TokensAhead,
            perVoucher,
            TimeSpan.FromMilliseconds(request.TimeoutMs)
        )
        {
            Scope = scope,
            HandlerSessionId = SessionId.FromNullable(request.HandlerSessionId),
            CallId = Guid.CreateVersion7().ToString("N"),
            Traceparent = TraceContext.Current,

            // A default token count would only guess at the unit of the price.
            MaxPrice = request.MaxPrice switch
            {
                null => null,
                { } maxPrice when request.PerTokens is { } tokens => new ToolPrice(maxPrice.ToAmount(currency), tokens),
                _ => throw JsonRpcException.BadParams(
                    "'perTokens' is required with 'maxPrice'. Pass the number of tokens that the price applies to, as returned by tool.discover."
                ),
            },
        };
    }
}
