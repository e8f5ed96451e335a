using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Identity;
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
        var command = new Command("wallet", "Show the wallet address. Creates the key if it does not exist.")
        {
            WalletFundCommand.Create(),
            WalletPayoutCommand.Create(),
            WalletBalanceCommand.Create(),
            WalletSendCommand.Create(),
            WalletSendCommand.CreateList(),
        };
        foreach (var subcommand in WalletKeyCommands.All().Append(VerifyTyped()))
        {
            command.Add(subcommand);
        }

        return command.WithHandler(
            (parsed, _) =>
            {
                var fields = new JsonObject
                {
                    ["address"] = Hex.Encode(IdentityCommand.Load(parsed).Wallet.Address.Span),
                    ["secp256k1"] = Secp256k1Wallet.Library,
                    ["dataDirectory"] = parsed.GetValue(CommonOptions.Data)!.FullName,
                };
                Print.Fields(fields, parsed.GetValue(CommonOptions.Json));
                return Task.FromResult(0);
            }
        );
    }

    private static Command VerifyTyped()
    {
        var file = new Option<FileInfo>("--file") { Description = "A JSON file of test vectors: {vectors, malleability?, mustReject?}.", Required = true };
        return new Command("verify-typed", "Verify this peer's EIP-712 hashing and signing against test vectors.") { file }.WithHandler(
            async (parsed, ct) =>
            {
                var path = parsed.GetValue(file)!;
                var outcome = await CheckAsync(path, ct);
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine(
                        new JsonObject
                        {
                            ["passed"] = outcome.Passed,
                            ["failed"] = outcome.Failures.Count,
                            ["failures"] = new JsonArray([
                                .. outcome.Failures.Select(f => new JsonObject
                                {
                                    ["id"] = f.Id,
                                    ["kind"] = f.Kind,
                                    ["reason"] = f.RunCheck,
                                }),
                            ]),
                        }.ToJsonString(JsonText.Plain)
                    );
                }
                else
                {
                    Console.Out.WriteLine($"{outcome.Passed} passed, {outcome.Failures.Count} failed, using {Secp256k1Wallet.Library}");
                    foreach (var failure in outcome.Failures.Take(MaxFailuresPrinted))
                    {
                        Console.Out.WriteLine($"  {failure.Kind} {failure.Id}: {failure.RunCheck}");
                    }

                    if (outcome.Failures.Count > MaxFailuresPrinted)
                    {
                        Console.Out.WriteLine($"  and {outcome.Failures.Count - MaxFailuresPrinted} more (use --json to list all)");
                    }
                }

                return outcome.Failures.Count == 0 ? 0 : 1;
            }
        );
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
