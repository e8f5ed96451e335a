using System.CommandLine;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet</c> command, which works without a running peer and creates the keys if they do not exist.</summary>
internal static class WalletCommand
{
    private const long MaxFileBytes = 256 << 20;
    private const int MaxFailuresPrinted = 20;

    // Allow more nesting than a single vector may have, so that an overly deep vector fails by itself instead of failing the whole file.
    private static readonly JsonDocumentOptions VectorFileOptions = new() { MaxDepth = 4096 };

    public static Command Create()
    {
        return new Command("wallet", "Fund the wallet, send USDC and get paid. Without a command, shows its address.")
        {
            WalletFundCommand.Create(),
            WalletPayoutCommand.Create(),
            WalletBalanceCommand.Create(),
            WalletSendCommand.Create(),
            WalletSendCommand.CreateList(),
            WalletKeyCommands.Encrypt(),
            WalletKeyCommands.Decrypt(),
            WalletKeyCommands.Export(),
            WalletKeyCommands.Import(),
            VerifyTyped(),
        }.Runs(async cli =>
        {
            var fields = new
            {
                Address = Hex.Encode(IdentityCommand.Load(cli.Parsed).Wallet.Address.Span),
                Secp256k1 = Secp256k1Wallet.Library,
                DataDirectory = cli.Data,
            };
            await cli.PrintAsync(fields, Print.Fields);
        });
    }

    private static Command VerifyTyped()
    {
        var file = new Option<FileInfo>("--file") { Description = "A JSON file of test vectors: {vectors, malleability?, mustReject?}.", Required = true };
        return new Command("verify-typed", "Verify this peer's EIP-712 hashing and signing against test vectors.") { file }.Runs(async cli =>
        {
            var path = cli.Get(file)!;
            var outcome = await CheckAsync(path, cli.Token);
            var failed = outcome.Failures.Count;
            var failures = outcome.Failures.Select(f => new
            {
                f.Id,
                f.Kind,
                f.Reason,
            });
            await cli.ReportAsync(
                new
                {
                    outcome.Passed,
                    failed,
                    failures,
                },
                [
                    $"{outcome.Passed} passed, {failed} failed, using {Secp256k1Wallet.Library}",
                    .. failures.Take(MaxFailuresPrinted).Select(f => $"  {f.Kind} {f.Id}: {f.Reason}"),
                    failed > MaxFailuresPrinted ? $"  and {failed - MaxFailuresPrinted} more (use --json to list all)" : null,
                ]
            );

            cli.ExitCode = outcome.Failures.Count == 0 ? 0 : 1;
        });
    }

    private static async Task<TypedDataVectors.Outcome> CheckAsync(FileInfo file, CancellationToken cancellationToken)
    {
        try
        {
            if (file.Length > MaxFileBytes)
            {
                throw CommandException.Usage($"{file.FullName} exceeds the maximum size of {MaxFileBytes >> 20} MiB.");
            }

            await using var stream = file.OpenRead();
            using var document = await JsonDocument.ParseAsync(stream, VectorFileOptions, cancellationToken);
            return TypedDataVectors.Check(document.RootElement);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw CommandException.Usage($"Cannot read {file.FullName}: {e.Message}");
        }
        catch (Exception e) when (e is JsonException or FormatException)
        {
            throw CommandException.Usage($"Invalid test vector file {file.FullName}: {e.Message}");
        }
        catch (InvalidDataException e)
        {
            // The environment selects a signature library that is not available.
            throw CommandException.Usage(e.Message);
        }
    }
}
