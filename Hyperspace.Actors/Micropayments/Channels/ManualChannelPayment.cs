using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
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
    /// <summary>Runs the payment and returns the reply for <see cref="PayerChannelCommands.Send"/>.</summary>
    public async Task<Reply<PaymentStatus>> RunAsync()
    {
        var input = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{send.Amount}\n{send.Memo}")));
        var operation = $"{StepKinds.Payment}:{send.ChannelKey.PayeePeerId}";
        var reservation = new Reservation(registry, time, send.SessionId, StepKinds.Payment, operation, input)
        {
            IdempotencyKey = send.RequestId,
            Scope = send.Scope,
        };

        // Concurrent attempts must not share a token's reservation, because a refused attempt would release it while the other pays.
        var firstId = send.Scope.TokenId is null ? send.RequestId : Reservation.NewId();

        // After a conflict, either a rejected attempt has used the ID, or the next lookup waits for a concurrent attempt.
        for (reservation.Id = firstId; ; reservation.Id = Reservation.NewId())
        {
            var earlier = await reservation.LookUpAsync().ConfigureAwait(false);
            if (earlier.Value is not { ReservationId: null })
            {
                return earlier.IsRefused ? earlier.Refusal : new PaymentStatus(send.RequestId, PaymentOutcome.Accepted, earlier.Value.Cost);
            }

            var refusal = await reservation.OpenAsync(send.Amount, send.ChannelKey.ToString()).ConfigureAwait(false);
            if (reservation.HasConflict)
            {
                continue;
            }

            if (refusal is not null)
            {
                return refusal;
            }

            return await PayAsync(reservation).ConfigureAwait(false);
        }
    }

    private async Task<Reply<PaymentStatus>> PayAsync(Reservation reservation)
    {
        var outcome = await pay(reservation.Id).ConfigureAwait(false);
        var ending = outcome switch
        {
            { Value: { Outcome: PaymentOutcome.Accepted } paid } => reservation.CommitAsync(paid.Cost, error: null),
            { Value.Outcome: PaymentOutcome.Refused } => reservation.ReleaseAsync(new(ErrorCodes.ChannelRefused, "The payee rejected the payment.")),
            { Refusal: { Code: not ErrorCodes.PaymentPending } refusal } => reservation.ReleaseAsync(refusal),
            _ => reservation.HandOverAsync(),
        };
        await ending.ConfigureAwait(false);
        return outcome.Value is { } status ? status with { RequestId = send.RequestId } : outcome;
    }
}
