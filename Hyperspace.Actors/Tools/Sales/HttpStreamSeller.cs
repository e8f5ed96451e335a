using System.Runtime.CompilerServices;
using System.Threading.Channels;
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
/// Serves streaming tools to HTTP clients that pay per token. Clients pay with vouchers on a payment channel that is funded by an on-chain escrow. Tokens are
/// sent as server-sent events. When the current voucher is used up, the stream pauses and asks for a new one. The stream resumes after the client posts the new
/// voucher to the same URL.
/// </summary>
internal sealed class HttpStreamSeller(InboundToolCalls calls, HttpSessions sessions, IReadOnlyActorRegistry registry, TimeProvider time)
{
    private const int SuggestedTokens = 1000;
    private int _running;

    /// <summary>Returns whether streams can be paid for in the tool's currency.</summary>
    public bool AcceptsCurrency(ToolDefinition definition) => sessions.Verifier.Accepts(definition.Price.Currency);

    public async Task<SaleResponse> ServeAsync(RegisteredTool tool, SaleRequest request, CancellationToken cancellationToken)
    {
        var definition = tool.Definition;
        var route = new SessionRoute(
            HttpToolSeller.PathPrefix + definition.Name + request.Query,
            definition.GetCost(1),
            definition.GetCost(SuggestedTokens),
            definition.Description,
            request.PaymentSession is [var hinted] && ChannelIds.IsValidId(hinted) ? new ChannelId(hinted) : null
        );
        var credentials = request.Authorization.Where(MppCredential.IsPayment).ToList();
        if (credentials is not [var header])
        {
            return calls.Find(definition.Name, request.Parameters, streams: true).Refusal is { } unservable
                ? SaleResponses.Refused(unservable)
                : CreateChallengeResponse(
                    route,
                    credentials.Count == 0
                        ? PaymentProblem.Required(
                            $"'{route.Path}' streams its output and costs {definition.Price} per {definition.PerTokens} tokens. "
                                + $"To pay, answer one of the payment challenges in this response."
                        )
                        : PaymentProblem.Malformed("The request must contain exactly one payment credential.")
                );
        }

        var (credential, problem) = sessions.Verifier.ReadCredential(header, route);
        if (credential is null)
        {
            return CreateChallengeResponse(route, problem!);
        }

        // A POST without a body only delivers a voucher for a running stream.
        var requestsContent = credential.Action is SessionAction.Open or SessionAction.Voucher && !request.IsBarePost;
        if (
            requestsContent
            && (
                calls.Find(definition.Name, request.Parameters, streams: true).Refusal
                ?? await calls.PrepareAsync(tool, caller: null, cancellationToken).ConfigureAwait(false)
            )
                is { } refusal
        )
        {
            return SaleResponses.Refused(refusal);
        }

        return await sessions.ApplyAsync(credential, definition.Price.Currency).ConfigureAwait(false) switch
        {
            { Value.Channel: { } view } when requestsContent => CreateStreamResponse(tool, request.Parameters, credential, view, cancellationToken),
            { Value.Channel: { } view } => SaleResponses.Receipt(StreamEvents.CreateReceipt(credential, view.Accepted, view.Spent, null, time.GetUtcNow())),
            { Refusal: { } refused } when HttpSessions.ToProblem(refused) is { } unpaid => CreateChallengeResponse(route, unpaid),
            var refused => SaleResponses.Refused(refused.Refusal!),
        };
    }

    private SaleResponse CreateChallengeResponse(SessionRoute route, PaymentProblem problem) =>
        SaleResponses.PaymentRequired(problem, sessions.Verifier.CreateChallenges(route));

    private SaleResponse CreateStreamResponse(
        RegisteredTool tool,
        string parameters,
        SessionCredential credential,
        PayeeChannelView view,
        CancellationToken cancellationToken
    )
    {
        if (Volatile.Read(ref _running) >= ChannelLimits.MaxStreams)
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.RateLimited, $"This peer is already serving the maximum of {ChannelLimits.MaxStreams} streams. Try again later.")
            );
        }

        return new SaleResponse(200, [("Cache-Control", "no-cache, no-transform, private")], StreamEvents.ContentType, ReadOnlyMemory<byte>.Empty)
        {
            Stream = StreamEventsAsync(tool, parameters, credential, view, cancellationToken),
        };
    }

    private async IAsyncEnumerable<string> StreamEventsAsync(
        RegisteredTool tool,
        string parameters,
        SessionCredential credential,
        PayeeChannelView view,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        if (!sessions.Users.TryEnter(credential.ChannelId, reserve: false))
        {
            yield return StreamEvents.Error(ChannelUsers.Busy.Code, ChannelUsers.Busy.ToErrorText());
            yield break;
        }

        var (accepted, spent, tokens) = (view.Accepted, view.Spent, 0L);
        var started = time.GetTimestamp();
        string? error = null;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var queue = Channel.CreateBounded<string>(new BoundedChannelOptions(ToolLimits.MaxBufferedTokens) { SingleReader = true, SingleWriter = true });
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
            await foreach (var evt in meter.RunAsync(queue.Reader, cancellationToken).ConfigureAwait(false))
            {
                switch (evt)
                {
                    case MeteredEvent.Paid paid:
                        (accepted, spent, tokens) = (paid.Accepted, paid.Spent, paid.Tokens);
                        yield return string.Concat(paid.Texts.Select(StreamEvents.Message));
                        break;
                    case MeteredEvent.VoucherNeeded needed:
                        yield return StreamEvents.NeedVoucher(credential.ChannelId, needed.Required, needed.Accepted, needed.Deposit);
                        break;
                    case MeteredEvent.Stopped stopped:
                        error = stopped.Refusal.ToErrorText();
                        break;
                    default:
                        throw new InvalidOperationException("The stream's payment meter produced an event of an unexpected type.");
                }
            }
        }
        finally
        {
            Interlocked.Decrement(ref _running);
            sessions.Users.Leave(credential.ChannelId);
            await stop.CancelAsync().ConfigureAwait(false);
            failed = await pump.ConfigureAwait(false);
            calls.ReportServed(
                tool.Definition.Name,
                parameters,
                view.PayerPeerId,
                tool.Definition.GetCost(tokens),
                time.GetElapsedTime(started),
                error ?? failed,
                new(0, 0, tokens)
            );
        }

        if ((error ?? failed) is { } reason)
        {
            yield return StreamEvents.Error(ErrorText.GetCode(reason), reason);
        }

        yield return StreamEvents.Receipt(StreamEvents.CreateReceipt(credential, accepted, spent, tokens, time.GetUtcNow()));
    }
}
