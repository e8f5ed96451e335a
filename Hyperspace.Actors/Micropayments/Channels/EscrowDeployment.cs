using System.Numerics;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The state of this project's escrow on a chain.</summary>
/// <param name="Exists">Whether the escrow is deployed.</param>
/// <param name="FeeWei">The estimated fee of the deployment, or zero if the escrow exists or cannot be deployed.</param>
/// <param name="Refusal">The reason that the escrow can be neither used nor deployed, or null.</param>
public sealed record DeploymentPlan(bool Exists, BigInteger FeeWei = default, Refusal? Refusal = null);

/// <summary>
/// Deploys this project's escrow with CREATE2 (EIP-1014). The address depends only on the bytecode, so it is the same for every sender and on every chain.
/// </summary>
public static class EscrowDeployment
{
    /// <summary>The address of the deterministic deployment proxy, which most EVM chains have. Its call data is a salt followed by the creation code.</summary>
    public const string Deployer = "0x4e59b44847b379578588920cA78FbF26c0B4956C";

    private static readonly byte[] DeployerAddress = EvmAddress.TryParse(Deployer)!;
    private static readonly byte[] Salt = new byte[32];
    private static readonly byte[] CreationCode = [.. ReadBytecode(), .. Abi.Encode("string", VoucherDomain.Native)];
    private static readonly byte[] CallData = [.. Salt, .. CreationCode];
    private static readonly TimeSpan RpcTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The escrow's 20-byte address.</summary>
    public static ReadOnlyMemory<byte> Address { get; } = Keccak256.Hash([0xff, .. DeployerAddress, .. Salt, .. Keccak256.Hash(CreationCode)]).AsMemory(12);

    /// <summary>The escrow's withdrawal delay, which is fixed in the contract.</summary>
    public static TimeSpan WithdrawDelay { get; } = TimeSpan.FromSeconds((long)EscrowCalls.CloseGraceSeconds);

    /// <summary>Checks whether the escrow exists or the wallet can deploy it. A running peer is not required, and no transaction is sent.</summary>
    public static async Task<DeploymentPlan> PlanAsync(ChainOptions chain, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(chain);
        using var node = new EvmRpc(chain, RpcTimeout);
        try
        {
            // The estimate reverts if the escrow exists, and a lagging server may have denied that.
            return await NodeRetries.WhileBehindAsync(ReadAsync, cancellationToken);
        }
        catch (IOException e)
        {
            return Refuse(ErrorCodes.PeerUnreachable, e.Message);
        }

        async Task<DeploymentPlan> ReadAsync()
        {
            if (await HasCodeAsync(node, Address, cancellationToken))
            {
                return await new EvmChainReader(chain, node).CheckEscrowAsync(Address, VoucherDomain.Native, cancellationToken) is { } difference
                    ? Refuse(ErrorCodes.Conflict, difference)
                    : new DeploymentPlan(Exists: true);
            }

            if (!await HasCodeAsync(node, DeployerAddress, cancellationToken))
            {
                return Refuse(
                    ErrorCodes.NotFound,
                    $"Chain {chain.ChainId} ({chain.Name}) has no CREATE2 deployer at {Deployer}. Ask the chain's operator to install the deterministic "
                        + "deployment proxy, or deploy PaymentEscrow.sol yourself and set 'escrow' in chains.json on both peers."
                );
            }

            var gas = await EstimateAsync();
            var price = await node.GetGasPriceAsync(cancellationToken);
            var l1Fee = await GasFunds.GetL1FeeAsync(node, CallData.Length, cancellationToken);
            return await GasFunds.CheckAsync(node, wallet, chain.ChainId, gas, price, cancellationToken, CallData.Length) is null
                ? new DeploymentPlan(Exists: false, (gas * (price.BaseFee + price.PriorityFee)) + l1Fee)
                : Refuse(
                    ErrorCodes.Conflict,
                    $"The wallet has too little ETH to deploy the escrow. Send {FormatEther(2 * ((GasFunds.GetMaxFee(price) * gas) + l1Fee))} to "
                        + $"{Hex.Checksummed(wallet.Span)} on chain {chain.ChainId} ({chain.Name}), then try again."
                );
        }

        async Task<ulong> EstimateAsync()
        {
            try
            {
                return await node.EstimateGasAsync(wallet, DeployerAddress, CallData, cancellationToken);
            }
            catch (EvmRpcException e) when (e.IsRevert)
            {
                throw new NodeBehindException($"The deployment would fail: {e.Message}.");
            }
        }
    }

    /// <summary>
    /// Deploys the escrow unless it exists, and waits up to a minute for the transaction. The chain actor sends it, because only that actor knows which nonces
    /// are reserved. A repeated call waits for the same transaction. The hash is null if no transaction was needed.
    /// </summary>
    public static async Task<(string? TransactionHash, Refusal? Refusal)> DeployAsync(
        ChainOptions chain,
        ReadOnlyMemory<byte> wallet,
        IReadOnlyActorRegistry registry,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(chain);
        var submitter = new ChainSubmitter(registry);
        var attempt = 0;
        string intentId;
        ChainIntentStatus? status;

        // A final intent never runs again, so a failed deployment or a reset development chain needs the next ID.
        do
        {
            intentId = $"deploy-{chain.ChainId}-{Hex.Encode(Address.Span)}-{++attempt}";
            status = await submitter.GetStatusAsync(intentId);
        } while (status is not (null or ChainIntentStatus.Pending));

        if (status is null)
        {
            var plan = await PlanAsync(chain, wallet, cancellationToken);
            if (plan is { Exists: true } or { Refusal: not null })
            {
                return (null, plan.Refusal);
            }
        }

        var result = await submitter.RunAsync(intentId, chain.ChainId, DeployerAddress, CallData);
        return (result.TransactionHash, result.Refusal);
    }

    /// <summary>Formats an amount of wei as ETH, rounded up to six decimal places.</summary>
    public static string FormatEther(BigInteger wei)
    {
        const long WeiPerMicro = 1_000_000_000_000;
        var (whole, micro) = BigInteger.DivRem((wei + WeiPerMicro - 1) / WeiPerMicro, 1_000_000);
        return FormattableString.Invariant($"{whole}.{micro:D6} ETH");
    }

    private static DeploymentPlan Refuse(string code, string message) => new(Exists: false, Refusal: new Refusal(code, $"{message} No transaction was sent."));

    private static async Task<bool> HasCodeAsync(EvmRpc node, ReadOnlyMemory<byte> address, CancellationToken cancellationToken) =>
        RpcValue.ReadData(await node.InvokeAsync("eth_getCode", cancellationToken, Hex.Encode(address.Span), "latest")).Length > 0;

    private static byte[] ReadBytecode()
    {
        using var reader = new StreamReader(typeof(EscrowDeployment).Assembly.GetManifestResourceStream("PaymentEscrow.json")!);
        using var contract = StrictJson.Parse(reader.ReadToEnd());
        return RpcValue.ReadData(contract.RootElement.GetProperty("bytecode"));
    }
}
