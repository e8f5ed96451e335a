using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Transfers;

public class TokenTransferStateTests
{
    private static readonly TokenTransfer Payment = new(new("i", 1, "t", 2, "c"), "k", Currency.Usdc, "n", 3, 4);

    [Fact]
    public void Payment_of_a_debt_that_was_read_before_another_payment_is_refused()
    {
        var finished = Payment with { Status = TokenTransferStatus.Acknowledged };
        var (state, next) = (TokenTransferState.Empty.Apply(finished), Payment.Order with { Id = "next" });

        Assert.IsType<Refusal>(state.Decide(next, lastPayment: null));
        Assert.IsType<Refusal>(state.Decide(next, lastPayment: Payment));
        Assert.Null(state.Decide(next, finished));
    }

    [Fact]
    public void Pending_transfer_blocks_its_id_and_an_identical_transfer()
    {
        var order = Payment.Order with { Creditor = null };
        var state = TokenTransferState.Empty.Apply(Payment with { Order = order });

        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<Refusal>(state.Decide(order with { AmountMicro = 9 }, null)).Code);
        Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(state.Decide(order with { Id = "next" }, null)).Code);
        Assert.Null(state.Decide(order with { Id = "next" }, null, isManual: false));
        Assert.Null(state.Decide(order with { Id = "next", AmountMicro = 9 }, null));
    }

    [Fact]
    public void Full_state_drops_the_oldest_finished_transfer()
    {
        var state = TokenTransferState.Empty.Apply(Payment with { Status = TokenTransferStatus.Confirmed });
        for (var i = 0; i < WalletLimits.MaxRetainedTransfers; i++)
        {
            state = state.Apply(Payment with { Order = Payment.Order with { Id = $"{i}" }, Status = TokenTransferStatus.Failed });
        }

        Assert.Equal(["i", "1"], state.Transfers.Take(2).Select(transfer => transfer.Order.Id));
    }

    [Fact]
    public void Journal_records_match_their_golden_bytes()
    {
        const string Golden = "0a016910011a017420022a016332016b3a045553444342016e480350045a02080160036a0168720165";
        var transfer = Payment with
        {
            DebtAddress = new() { ChainId = 1 },
            Status = TokenTransferStatus.Acknowledged,
            TransactionHash = "h",
            Error = "e",
        };
        var format = TokenTransferState.Format;

        Assert.Equal(Golden, Convert.ToHexStringLower(format.ToBytes(transfer)));
        Assert.Equal(transfer, format.FromBytes("token-transfer:1", Convert.FromHexString(Golden)));
        var snapshot = format.FromBytes("token-transfers:1", format.ToBytes(TokenTransferState.Empty.Apply(transfer)));
        Assert.Equal(transfer, Assert.Single(((TokenTransferState)snapshot).Transfers));
    }
}
