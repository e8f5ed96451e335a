using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Pays in advance for the tokens of a streaming tool. Only a limited number of tokens is prepaid at a time, and the total never exceeds the stream's maximum
/// cost.
/// </summary>
internal sealed class StreamPayment(
    InvocationServices services,
    ChannelKey channelKey,
    string requestId,
    PeerId provider,
    ToolDefinition tool,
    ToolCommands.Stream terms
) : StreamVouchers(services, channelKey, requestId, provider, terms.MaxCost)
{
    private long _paidTokens;

    /// <summary>Signs the first voucher, which may carry the channel opening. Returns a <see cref="Refusal"/> if there is no voucher to send.</summary>
    public async Task<Reply<VoucherSigned>> BeginAsync(PaymentTerms payment, IdentityBinding binding)
    {
        _paidTokens = GetAffordableTokens(terms.TokensAhead);
        return tool.GetCost(_paidTokens) is { IsZero: false } first
            ? await BeginAsync(first, payment, binding, terms.SessionId).ConfigureAwait(false)
            : new Refusal(ErrorCodes.BudgetExceeded, $"A single token of output costs more than the stream's maxCost of {terms.MaxCost}. Increase maxCost.");
    }

    /// <summary>Signs and sends vouchers that prepay the next tokens of the stream.</summary>
    public async Task PayAheadAsync(long received, CancellationToken cancellationToken)
    {
        ConfirmStart();
        var target = GetAffordableTokens(received + terms.TokensAhead);
        while (Failure is null && (target - _paidTokens >= terms.TokensPerVoucher || (target > _paidTokens && target < received + terms.TokensAhead)))
        {
            _paidTokens = Math.Min(target, _paidTokens + terms.TokensPerVoucher);
            await RaiseAsync(tool.GetCost(_paidTokens), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns how many tokens the stream's maximum cost can cover, up to <paramref name="tokens"/>. The result is never less than the number of tokens already
    /// paid for.
    /// </summary>
    private long GetAffordableTokens(long tokens)
    {
        var (low, high) = (_paidTokens, Math.Max(_paidTokens, tokens));
        while (low < high)
        {
            var middle = low + ((high - low + 1) / 2);
            (low, high) = tool.GetCost(middle) <= terms.MaxCost ? (middle, high) : (low, middle - 1);
        }

        return low;
    }
}
