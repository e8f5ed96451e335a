using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Serves streaming tools to HTTP clients that pay per token with vouchers from an escrow channel. Tokens are sent as server-sent events. When the voucher is
/// exhausted, the stream pauses and requests another, then resumes after the client posts it to the same URL.
/// </summary>
internal sealed class SessionSeller(ToolCalls calls, SessionVerifier desk, IReadOnlyActorRegistry registry, TimeProvider time)
{
    private const string OnChainPayer = "eip155:";
    private const int SuggestedTokens = 1000;
    private int _running;

    /// <summary>Returns whether streams can be paid for in the tool's currency.</summary>
    public bool Takes(ToolDefinition definition) => desk.Accepts(definition.Price.Currency);

    public async Task<SaleResponse> ServeAsync(RegisteredTool tool, SaleRequest request, CancellationToken cancellationToken)
    {
        var definition = tool.Definition;
        var route = new SessionRoute(
            ToolSeller.Prefix + definition.Name + request.Query,
            definition.GetCost(1),
            definition.GetCost(SuggestedTokens),
            definition.Description,
            request.PaymentSession is [var hinted] && ChannelIds.IsValidId(hinted) ? new ChannelId(hinted) : null
        );
        var given = request.Authorization.Where(MppCredential.IsPayment).ToList();
        if (given is not [var header])
        {
            return calls.Find(definition.Name, request.Parameters, streams: true).Refusal is { } unservable
                ? SaleResponses.Refused(unservable)
                : Ask(
                    route,
                    given.Count == 0
                        ? PaymentProblem.Required(
                            $"'{route.Path}' streams tokens at {definition.Price} per {definition.PerTokens}. Respond to one of the payment challenges."
                        )
                        : PaymentProblem.Malformed("The request must contain exactly one payment credential.")
                );
        }

        var (credential, problem) = desk.ReadCredential(header, route);
        if (credential is null)
        {
            return Ask(route, problem!);
        }

        // A POST without a body only delivers a voucher for a running stream.
        var isContent = credential.Action is SessionAction.Open or SessionAction.Voucher && !request.IsBarePost;
        if (
            isContent
            && (
                calls.Find(definition.Name, request.Parameters, streams: true).Refusal
                ?? await calls.PrepareAsync(tool, cancellationToken).ConfigureAwait(false)
            )
                is { } refusal
        )
        {
            return SaleResponses.Refused(refusal);
        }

        return await ApplyAsync(credential).ConfigureAwait(false) switch
        {
            PayeeChannelView view when view.Deposit.Currency != definition.Price.Currency => Ask(
                route,
                PaymentProblem.NotVerified("The channel's currency differs from the currency of the tool's price.")
            ),
            PayeeChannelView view when isContent => Stream(tool, request.Parameters, credential, view, cancellationToken),
            PayeeChannelView view => Receipt(credential, view),
            VoucherRefused { Code: ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentOverDeposit } refused => Ask(
                route,
                PaymentProblem.Insufficient(refused.Message)
            ),
            VoucherRefused refused => Ask(route, PaymentProblem.NotVerified(refused.Message)),
            Refusal { Code: ErrorCodes.ChannelNotFound or ErrorCodes.ChannelRefused } refused => Ask(route, PaymentProblem.NotVerified(refused.Message)),
            Refusal refused => SaleResponses.Refused(refused),
            var other => throw new InvalidOperationException($"Unexpected reply from the payee channel: {other.GetType().Name}."),
        };
    }

    private SaleResponse Ask(SessionRoute route, PaymentProblem problem) => SaleResponses.PaymentRequired(problem, desk.CreateChallenges(route));

    /// <summary>Opens the channel from its on-chain state and applies the credential's action. Returns the updated channel or a refusal.</summary>
    private async Task<object> ApplyAsync(SessionCredential credential)
    {
        var opened = await AskAsync(new PayeeChannelCommands.OpenOnChain(credential.ChannelId, credential.ChainId, credential.Profile.Domain))
            .ConfigureAwait(false);
        if (opened is not PayeeChannelView view)
        {
            return opened;
        }

        // A payer with a peer id pays over RPC. Reject its channel here, so that a third party that has seen its vouchers cannot spend its balance.
        if (!view.PayerPeerId.Value.StartsWith(OnChainPayer, StringComparison.Ordinal))
        {
            return new Refusal(ErrorCodes.ChannelRefused, "This channel is reserved for payments between peers. Open a separate channel for HTTP.");
        }

        var done = await AskAsync(
                credential.Action switch
                {
                    SessionAction.TopUp => new PayeeChannelCommands.TopUp(credential.ChannelId, view.PayerPeerId, view.Deposit.MicroUnits),
                    SessionAction.Close => new PayeeChannelCommands.Close(credential.ChannelId, view.PayerPeerId, credential.Voucher),
                    _ => new PayeeChannelCommands.AddToBalance(credential.ChannelId, view.PayerPeerId, credential.Voucher!),
                }
            )
            .ConfigureAwait(false);
        return done is VoucherAccepted accepted ? view with { Accepted = accepted.Accepted, Spent = accepted.Spent } : done;
    }

    private SaleResponse Receipt(SessionCredential credential, PayeeChannelView view)
    {
        var receipt = StreamEvents.CreateReceipt(credential, view.Accepted, view.Spent, tokens: null, time.GetUtcNow());
        return new SaleResponse(
            200,
            [("Cache-Control", "private"), (MppReceipt.Header, receipt.ToHeader())],
            "application/json",
            Encoding.UTF8.GetBytes(receipt.ToJson().ToJsonString())
        );
    }

    private SaleResponse Stream(
        RegisteredTool tool,
        string parameters,
        SessionCredential credential,
        PayeeChannelView view,
        CancellationToken cancellationToken
    )
    {
        if (Volatile.Read(ref _running) >= ToolLimits.Streams)
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.RateLimited, $"This peer is already serving the maximum of {ToolLimits.Streams} streams. Try again later.")
            );
        }

        return new SaleResponse(200, [("Cache-Control", "no-cache, no-transform, private")], StreamEvents.ContentType, ReadOnlyMemory<byte>.Empty)
        {
            Stream = EventsAsync(tool, parameters, credential, view, cancellationToken),
        };
    }

    private async IAsyncEnumerable<string> EventsAsync(
        RegisteredTool tool,
        string parameters,
        SessionCredential credential,
        PayeeChannelView view,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (accepted, spent, tokens) = (view.Accepted, view.Spent, 0L);
        var started = time.GetTimestamp();
        string? error = null;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var queue = Channel.CreateBounded<string>(new BoundedChannelOptions(ToolLimits.StreamTokensAhead) { SingleReader = true, SingleWriter = true });
        Interlocked.Increment(ref _running);
        var pump = calls.PumpAsync(tool, parameters, new CallKey(view.PayerPeerId.Value, Guid.CreateVersion7().ToString("N")), queue.Writer, stop.Token);
        string? failed = null;
        try
        {
            var meter = new TokenMeter(
                registry.Get<ActorKeys.PayeeChannels>(),
                credential.ChannelId,
                view.PayerPeerId,
                Guid.NewGuid().ToString("N"),
                tool.Definition.GetCost,
                ToolLimits.VoucherTimeout,
                null,
                time,
                tool.Definition.Name
            );
            await foreach (var happened in meter.RunAsync(queue.Reader, cancellationToken).ConfigureAwait(false))
            {
                switch (happened)
                {
                    case MeteredEvent.Paid paid:
                        (accepted, spent, tokens) = (paid.Accepted, paid.Spent, paid.Tokens);
                        yield return string.Concat(paid.Texts.Select(StreamEvents.Message));
                        break;
                    case MeteredEvent.VoucherNeeded needed:
                        yield return StreamEvents.NeedVoucher(credential.ChannelId, needed.Required, needed.Accepted, needed.Deposit);
                        break;
                    case MeteredEvent.Stopped stopped:
                        error = $"{stopped.Refusal.Code}: {stopped.Refusal.Message}";
                        break;
                    default:
                        throw new InvalidOperationException("Unexpected event type in a metered stream without an allowance.");
                }
            }
        }
        finally
        {
            Interlocked.Decrement(ref _running);
            await stop.CancelAsync().ConfigureAwait(false);
            failed = await pump.ConfigureAwait(false);
        }

        calls.Served(tool, view.PayerPeerId, tool.Definition.GetCost(tokens), time.GetElapsedTime(started), error ?? failed);
        if ((error ?? failed) is { } reason)
        {
            yield return StreamEvents.Error(reason[..Math.Max(0, reason.IndexOf(':', StringComparison.Ordinal))], reason);
        }

        yield return StreamEvents.Receipt(StreamEvents.CreateReceipt(credential, accepted, spent, tokens, time.GetUtcNow()));
    }

    // Ignores the request's cancellation: the voucher may already be persisted, so its outcome must be awaited.
    private async Task<object> AskAsync(IPayeeChannelMessage message)
    {
        try
        {
            return await registry.Get<ActorKeys.PayeeChannels>().Ask<object>(message, ChannelLimits.AskTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The payment channel did not respond in time. Retry with the same credential.");
        }
    }
}
