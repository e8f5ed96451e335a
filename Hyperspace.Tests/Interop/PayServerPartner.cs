using System.Diagnostics;
using System.Globalization;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// An unmodified Node.js server (in <c>Interop/js/payments/servers</c>) that charges on a local chain or by card. Disposal kills the server's process.
/// </summary>
internal sealed class PayServerPartner : IAsyncDisposable
{
    private static readonly TimeSpan StartTimeout = HangGuard.Program;
    private readonly Process _process;

    private PayServerPartner(Process process, Uri url, byte[] recipient)
    {
        _process = process;
        Url = url;
        Recipient = recipient;
    }

    /// <summary>The URL of the paid resource, which costs 1000 token units or 0.50 USD.</summary>
    public Uri Url { get; }

    /// <summary>The address that receives payments, or an empty array for card payments.</summary>
    public byte[] Recipient { get; }

    /// <summary>Starts <c>mppx-server.mjs</c> or <c>x402-server.mjs</c>. Skips the test if the server cannot be installed.</summary>
    /// <param name="script">The file name of the server script.</param>
    /// <param name="chain">The chain on which the server settles payments.</param>
    /// <param name="package">The name of the mppx npm package to use.</param>
    public static async Task<PayServerPartner> StartAsync(string script, LocalChain chain, string package = "mppx")
    {
        var key = Keccak256.Hash(System.Text.Encoding.UTF8.GetBytes(script));
        await chain.FundAsync(Secp256k1.Library.GetAddress(key), 0);
        var recipient = Secp256k1.Library.GetAddress(Keccak256.Hash(key));
        return await StartAsync(
            script,
            recipient,
            chain.AnvilUrl.ToString(),
            chain.Options.ChainId.ToString(CultureInfo.InvariantCulture),
            Hex.Checksummed(chain.Options.Token.Address.Span),
            Hex.Checksummed(recipient),
            Hex.Encode(key),
            package
        );
    }

    /// <summary>Starts <c>stripe-server.mjs</c>, which also fakes the Stripe API. Skips the test if the server cannot be installed.</summary>
    /// <param name="buyerKey">The API key of the buyer's Stripe account.</param>
    public static Task<PayServerPartner> StartStripeAsync(string buyerKey) => StartAsync("stripe-server.mjs", [], buyerKey);

    public async ValueTask DisposeAsync()
    {
        _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private static async Task<PayServerPartner> StartAsync(string script, byte[] recipient, params string[] arguments)
    {
        var missing = await NpmFolder.InstallAsync("payments");
        Skip.If(missing is not null, missing);
        var process = Process.Start(
            new ProcessStartInfo("node", [await NpmFolder.BundleAsync("payments", $"servers/{script}"), .. arguments])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        using var timeout = new CancellationTokenSource(StartTimeout);
        var errors = process.StandardError.ReadToEndAsync(CancellationToken.None);
        try
        {
            return int.TryParse(await process.StandardOutput.ReadLineAsync(timeout.Token), CultureInfo.InvariantCulture, out var port)
                ? new PayServerPartner(process, new Uri($"http://127.0.0.1:{port}/paid"), recipient)
                : throw new InvalidOperationException($"{script} exited before it started listening: {await errors}");
        }
        catch
        {
            process.Kill(entireProcessTree: true);
            process.Dispose();
            throw;
        }
    }
}
