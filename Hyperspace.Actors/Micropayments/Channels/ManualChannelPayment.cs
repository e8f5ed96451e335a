using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Makes a manual payment from a session's budget. The amount is reserved before anything is signed. The reserved amount is charged to the session if the
/// payment succeeds, and released if the payment fails. While the outcome is unknown, the amount stays reserved and the session polls the channel. The session
/// uses the request ID as the idempotency key.
/// </summary>
/// <param name="send">The payment command, which must specify a session.</param>
/// <param name="registry">The registry that resolves the session region.</param>
/// <param name="time">The time provider.</param>
/// <param name="pay">A function that pays over the channel with a request ID. Any refusal other than PAYMENT_PENDING means that nothing was paid.</param>
internal sealed class ManualChannelPayment(
    PayerChannelCommands.Send send,
    IReadOnlyActorRegistry registry,
    TimeProvider time,
    Func<string, Task<Reply<PaymentStatus>>> pay
)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private readonly SessionId _session = send.SessionId!.Value;
    private readonly string _operation = StepKinds.Payment + ":" + send.ChannelKey.PayeePeerId;
    private readonly string _input = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{send.Amount}\n{send.Memo}")));

    /// <summary>Runs the payment and returns the reply for <see cref="PayerChannelCommands.Send"/>.</summary>
    public async Task<Reply<PaymentStatus>> RunAsync()
    {
        // The reservation ID is also the channel's request ID, so each can be looked up from the other.
        for (var requestId = send.RequestId; ; requestId = Guid.CreateVersion7().ToString("N"))
        {
            switch (
                await AskAsync<IdempotencyLookupResult>(new SessionCommands.LookUpIdempotencyKey(_session, send.RequestId, _operation, _input))
                    .ConfigureAwait(false)
            )
            {
                case { Value: { ReservationId: not null } paid }:
                    return new PaymentStatus(send.RequestId, PaymentOutcome.Accepted, paid.Cost);
                case { Refusal: { } refusal, IsUnexpected: false }:
                    return refusal;
            }

            var reserve = new SessionCommands.Reserve(_session, requestId, send.Amount, _operation, send.ChannelKey.ToString(), _input)
            {
                IdempotencyKey = send.RequestId,
            };
            switch ((await AskAsync<Reserved>(reserve).ConfigureAwait(false)).Refusal)
            {
                case null:
                    return await PayAsync(requestId).ConfigureAwait(false);
                case { Code: ErrorCodes.Conflict }:
                    // Either a rejected earlier attempt used this ID, or a concurrent attempt is slightly ahead. The next iteration waits for a concurrent
                    // attempt.
                    continue;
                case { Code: ErrorCodes.PaymentPending } timeout:
                    // The reservation may still succeed, but no payment would follow, so release it.
                    await ReleaseAsync(requestId, "The request to the session timed out.").ConfigureAwait(false);
                    return timeout;
                case var refusal:
                    return refusal;
            }
        }
    }

    private async Task<Reply<PaymentStatus>> PayAsync(string requestId)
    {
        var outcome = await pay(requestId).ConfigureAwait(false);
        switch (outcome)
        {
            case { Value: { Outcome: PaymentOutcome.Accepted } paid }:
                await AskAsync<SessionView>(new SessionCommands.Commit(_session, requestId, paid.Cost, CreateTraceStep(paid.Cost, error: null)))
                    .ConfigureAwait(false);
                break;
            case { Value.Outcome: PaymentOutcome.Refused }:
                await ReleaseAsync(requestId, "The payee rejected the payment.").ConfigureAwait(false);
                break;
            case { Refusal: { Code: not ErrorCodes.PaymentPending } refusal }:
                await ReleaseAsync(requestId, refusal.ToErrorText()).ConfigureAwait(false);
                break;
            default:
                await AskAsync<SessionView>(new SessionCommands.Resolve(_session, requestId)).ConfigureAwait(false);
                break;
        }

        return outcome.Value is { } status ? status with { RequestId = send.RequestId } : outcome;
    }

    private Task<Reply<SessionView>> ReleaseAsync(string requestId, string reason) =>
        AskAsync<SessionView>(new SessionCommands.Release(_session, requestId, CreateTraceStep(Amount.Zero(send.Amount.Currency), reason)));

    private Task<Reply<T>> AskAsync<T>(ISessionMessage message)
        where T : class =>
        registry.TryGet<ActorKeys.Sessions>(out var sessions)
            ? sessions.AskEntityAsync<T>(message, Timeout, static (_, _) =>
                new Refusal(
                    ErrorCodes.PaymentPending,
                    "The outcome of the payment is not known yet. Retry with the same request ID. You will not be charged twice."
                )
            )
            : Task.FromResult<Reply<T>>(new Refusal(ErrorCodes.Internal, "Sessions are not available on this peer."));

    private TraceStep CreateTraceStep(Amount cost, string? error) =>
        new(0, StepKinds.Payment, _operation, _startedAt, time.GetUtcNow() - _startedAt, cost, error is null, error, null, null);
}
