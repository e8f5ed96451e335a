using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Pays for a session's purchases on credit, with the EIP-3009 authorization that MPP's <c>evm/charge</c> uses. A transfer's ID identifies the session and the
/// idempotency key, so the wallet's transfers are the only record.
/// </summary>
internal sealed class SessionDebts(PeerActors actors, SessionView session, string key, CancellationToken cancellationToken)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    private string SessionPrefix => $"session-{Hash(session.Id.Value)}-";

    private string CallPrefix => $"{SessionPrefix}{Hash(key)}-";

    /// <summary>The reason for each debt that was not paid.</summary>
    public List<Refusal> Problems { get; } = [];

    /// <summary>Starts one transfer to each creditor, within a total of <paramref name="max"/>. A retry starts only the missing transfers.</summary>
    public async Task PayAsync(Amount max)
    {
        var left = (long)max.MicroUnits - (await ListAsync(CallPrefix)).Sum(transfer => (long)transfer.Order.AmountMicro);
        foreach (var costs in (await GetCostsAsync(session)).GroupBy(cost => cost.Seller, cost => cost.Micro))
        {
            var seller = costs.Key;
            var id = CallPrefix + Hash(costs.Key);
            var list = await AskAsync<DebtList>(new TokenTransferCommands.GetDebts(seller));
            var debt = list.Debts.FirstOrDefault(d => d.Owed.Currency == session.Budget.Max.Currency);
            var earlier = (await ListAsync(SessionPrefix)).FindAll(transfer => transfer.Order.Creditor == seller);
            var unpaid = costs.Sum() - earlier.Where(t => t.Status != TokenTransferStatus.Failed).Sum(t => (long)t.Order.AmountMicro);
            var due = debt switch
            {
                null => 0,
                { Problem: null } => Math.Min(unpaid, (long)debt.Payable.MicroUnits),
                _ => Math.Min(unpaid, (long)debt.Owed.MicroUnits),
            };
            if (due <= 0 || earlier.Exists(transfer => transfer.Order.Id == id))
            {
                continue;
            }

            var owed = new Amount((ulong)due, debt!.Owed.Currency);
            var isCovered = due <= left && owed.Currency == max.Currency;
            Refusal? refusal;
            if (debt.Problem is null && isCovered)
            {
                refusal = await SendAsync(new TransferOrder(id, debt.ChainId!.Value, debt.To!, owed.MicroUnits, seller));
                left -= due;
            }
            else
            {
                refusal = new Refusal(ErrorCodes.PaymentRequired, debt.Problem ?? $"{max} does not cover the session's debts. Increase 'amount'.");
            }

            if (refusal is not null)
            {
                Problems.Add(new(refusal.Code, $"The session owes {owed} to {seller}. {refusal.Message}"));
            }
        }
    }

    /// <summary>Returns this call's transfers, and the session's other pending transfers.</summary>
    public async Task<List<TokenTransferView>> GetTransfersAsync() =>
        (await ListAsync(SessionPrefix)).FindAll(t => t.Status == TokenTransferStatus.Pending || t.Order.Id.StartsWith(CallPrefix, StringComparison.Ordinal));

    private static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 10);

    // The wallet key has not approved the transfer, so it counts against the daily limit.
    private async Task<Refusal?> SendAsync(TransferOrder order)
    {
        var lease = await actors.AskAsync<ActorKeys.Quotas, QuotaLease>(new QuotaCommands.Lease(QuotaKind.Spending, order.AmountMicro, order.AmountMicro));
        if (lease.Units == 0)
        {
            return new(ErrorCodes.DailyLimitExceeded, "The payment would exceed the daily limit and was not made. Run 'hyperspace ledger settle'.");
        }

        var refusal = await AskAsync<object>(new TokenTransferCommands.Forward(order)) as Refusal;
        if (refusal is { Code: not (ErrorCodes.Timeout or ErrorCodes.JournalFailed) })
        {
            var quotas = await actors.GetAsync<ActorKeys.Quotas>(cancellationToken);
            quotas.Tell(new QuotaCommands.Adjust(QuotaKind.Spending, -(long)lease.Units, lease.Day), null);
        }

        return refusal;
    }

    private async Task<List<(string Seller, long Micro)>> GetCostsAsync(SessionView view)
    {
        List<(string, long)> costs = [];
        foreach (var step in view.Totals!.Where(step => !step.Cost.IsZero))
        {
            if (step.Name.Length == 0)
            {
                Problems.Add(new(ErrorCodes.TooLarge, $"The session is too long to name the payees of {step.Cost}. Run 'hyperspace ledger settle'."));
                continue;
            }

            if (step.Kind == StepKinds.Task)
            {
                // The session lists a task's payees itself once no refund is pending.
                var task = await actors.AskTasksAsync<TaskView>(new TaskCommands.Get(new(step.Name)), cancellationToken: cancellationToken);
                costs.AddRange(await GetCostsAsync(await actors.GetTotalsAsync(task.Account.Value, cancellationToken)));
                continue;
            }

            var seller = step.Name.Split('/')[0].Split(':')[^1];
            if (PeerId.TryParse(seller, out _))
            {
                costs.Add((seller, (long)step.Cost.MicroUnits));
            }
        }

        return costs;
    }

    private async Task<List<TokenTransferView>> ListAsync(string prefix)
    {
        var list = await AskAsync<TokenTransferList>(new TokenTransferCommands.List());
        return [.. list.Transfers.Where(transfer => transfer.Order.Id.StartsWith(prefix, StringComparison.Ordinal))];
    }

    private Task<T> AskAsync<T>(object command) => actors.AskAsync<ActorKeys.TokenTransfers, T>(command, Timeout, cancellationToken);
}
