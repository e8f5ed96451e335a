using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// A payment by hand out of a session's budget: reserved before anything is signed, then committed or released. While nobody knows whether the
/// payee took it, it stays reserved, and the session asks the channel. The request id is the operation's idempotency key in the session.
/// </summary>
/// <param name="send">What is to be paid, with a session.</param>
/// <param name="registry">Where the sessions are.</param>
/// <param name="time">The clock.</param>
/// <param name="pay">Pays over the channel under a request id. Any refusal but PAYMENT_PENDING says that nothing is paid.</param>
internal sealed class SessionPayment(PayerChannelCommands.Send send, IReadOnlyActorRegistry registry, TimeProvider time, Func<string, Task<object>> pay)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private readonly SessionId _session = send.SessionId!.Value;
    private readonly string _operation = StepKinds.Payment + ":" + send.ChannelKey.PayeePeerId;
    private readonly string _input = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{send.Amount}\n{send.Memo}")));

    /// <summary>Answers as <see cref="PayerChannelCommands.Send"/> does.</summary>
    public async Task<object> RunAsync()
    {
        // The reservation is also the channel's request, so that either can be found by the other.
        for (var requestId = send.RequestId; ; requestId = Guid.CreateVersion7().ToString("N"))
        {
            switch (await AskAsync(new SessionCommands.Recall(_session, send.RequestId, _operation, _input)).ConfigureAwait(false))
            {
                case Recalled { ReservationId: not null } paid:
                    return new PaymentStatus(send.RequestId, PaymentOutcome.Accepted, paid.Cost);
                case Refusal refusal:
                    return refusal;
            }

            var reserve = new SessionCommands.Reserve(_session, requestId, send.Amount, _operation, send.ChannelKey.ToString(), _input)
            {
                IdempotencyKey = send.RequestId,
            };
            switch (await AskAsync(reserve).ConfigureAwait(false))
            {
                case Reserved:
                    return await PayAsync(requestId).ConfigureAwait(false);
                case Refusal { Code: ErrorCodes.Conflict }:
                    // An earlier try was refused and has used up the id, or another one of now is a moment ahead: then it is waited for.
                    continue;
                case Refusal { Code: ErrorCodes.PaymentPending } late:
                    // Should it be reserved yet, nobody pays it.
                    await ReleaseAsync(requestId, "The session did not answer in time.").ConfigureAwait(false);
                    return late;
                case var refusal:
                    return refusal;
            }
        }
    }

    private async Task<object> PayAsync(string requestId)
    {
        var outcome = await pay(requestId).ConfigureAwait(false);
        switch (outcome)
        {
            case PaymentStatus { Outcome: PaymentOutcome.Accepted } paid:
                await AskAsync(new SessionCommands.Commit(_session, requestId, paid.Cost, Step(paid.Cost, error: null))).ConfigureAwait(false);
                break;
            case PaymentStatus { Outcome: PaymentOutcome.Refused }:
                await ReleaseAsync(requestId, "The payee did not take the payment.").ConfigureAwait(false);
                break;
            case Refusal { Code: not ErrorCodes.PaymentPending } refusal:
                await ReleaseAsync(requestId, $"{refusal.Code}: {refusal.Message}").ConfigureAwait(false);
                break;
            default:
                await AskAsync(new SessionCommands.Resolve(_session, requestId)).ConfigureAwait(false);
                break;
        }

        return outcome is PaymentStatus status ? status with { RequestId = send.RequestId } : outcome;
    }

    private Task<object> ReleaseAsync(string requestId, string why) =>
        AskAsync(new SessionCommands.Release(_session, requestId, Step(Amount.Zero(send.Amount.Currency), why)));

    private async Task<object> AskAsync(ISessionMessage message)
    {
        if (!registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return new Refusal(ErrorCodes.Internal, "This peer keeps no sessions.");
        }

        try
        {
            return await sessions.AskEntityAsync(message, Timeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(
                ErrorCodes.PaymentPending,
                "The session does not know yet what became of the payment. Repeat it with the same request id: it is not paid twice."
            );
        }
    }

    private TraceStep Step(Amount cost, string? error) =>
        new(0, StepKinds.Payment, _operation, _startedAt, time.GetUtcNow() - _startedAt, cost, error is null, error, null, null);
}
