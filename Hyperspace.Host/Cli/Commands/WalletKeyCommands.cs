using System.CommandLine;
using System.Text;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>wallet</c> commands that encrypt, decrypt, export and import the wallet key.</summary>
internal static class WalletKeyCommands
{
    private const int MaxImportLength = 64 * 1024;

    public static Command Encrypt()
    {
        var passwordFile = CreatePasswordOption();
        return new Command("encrypt", "Encrypt the wallet key with a password. The peer then needs the password to start.") { passwordFile }.Runs(async cli =>
        {
            if (IdentityCommand.Load(cli.Parsed).Wallet is not Secp256k1Wallet wallet)
            {
                throw new CommandException("The wallet key is already encrypted. To change the password, run 'hyperspace wallet decrypt' first.");
            }

            // A cluster process reads the key file again at each failover, and would have no password.
            using var stopped = DirectoryFindings.HasDatabase(cli.Data) ? LockStoppedPeer(cli.Data) : null;
            var password = await WalletPassword.GetNewAsync(GetPasswordFile(cli.Parsed, passwordFile), cli.Token);
            IdentityStore.SaveWallet(cli.Data, wallet, password, RealTime.Clock);
            await cli.ReportAsync(
                Describe(wallet, isEncrypted: true),
                $"Encrypted the key of {EvmAddress.Checksummed(wallet.Address.Span)}. If you lose the password, the funds are lost.",
                "'hyperspace start' now asks for the password. Before an MCP client or a service can start the peer,",
                "start it once with --wallet-password-file FILE.",
                "Earlier backups and cluster exports still contain the unencrypted key."
            );
        });
    }

    public static Command Decrypt()
    {
        var passwordFile = CreatePasswordOption();
        return new Command("decrypt", "Remove the password from the wallet key.") { passwordFile }.Runs(async cli =>
        {
            if (!IdentityStore.IsWalletEncrypted(cli.Data))
            {
                throw new CommandException($"{cli.Data} has no encrypted wallet key. Nothing was changed.");
            }

            var password = await WalletPassword.GetAsync(GetPasswordFile(cli.Parsed, passwordFile), "Wallet password: ", cli.Token);
            var wallet = IdentityStore.UnlockWallet(cli.Data, password);
            IdentityStore.SaveWallet(cli.Data, wallet, null, RealTime.Clock);
            await cli.ReportAsync(
                Describe(wallet, isEncrypted: false),
                $"Decrypted the key of {EvmAddress.Checksummed(wallet.Address.Span)}. "
                    + $"Anyone who can read {Path.Combine(cli.Data, IdentityStore.WalletFile)} can spend its funds."
            );
        });
    }

    public static Command Export()
    {
        var file = new Argument<FileInfo>("FILE") { Description = "The keystore file to create." };
        var passwordFile = CreatePasswordOption();
        return new Command("export", "Save the wallet key as a password-protected keystore, which other wallets can import.") { file, passwordFile }.Runs(
            async cli =>
            {
                var data = cli.Data;
                var path = cli.Get(file)!.FullName;
                if (Path.Exists(path))
                {
                    throw new CommandException($"{path} already exists. Specify a new file.");
                }

                if (cli.Get(file)!.Directory is { Exists: false } directory)
                {
                    throw new CommandException($"The directory {directory.FullName} does not exist. Create it, or specify another file.");
                }

                // Otherwise a mistyped --data would back up a new, empty wallet.
                if (!IdentityStore.Exists(data))
                {
                    throw new CommandException($"No wallet found in {data}. Specify the peer's data directory with --data.");
                }

                var wallet = IdentityCommand.Load(cli.Parsed).Wallet;
                var keystore = wallet is Secp256k1Wallet plain
                    ? Keystore.Encrypt(plain, await WalletPassword.GetNewAsync(GetPasswordFile(cli.Parsed, passwordFile), cli.Token))
                    : IdentityStore.ReadKeystore(data)!;
                var result = Describe(wallet, isEncrypted: true) with { File = path };
                PrivateFiles.Write(path, Encoding.UTF8.GetBytes(keystore));
                await cli.ReportAsync(
                    result,
                    $"Saved the key of {result.Address} to {path}, encrypted with {(wallet is LockedWallet ? "the wallet's" : "that")} password.",
                    "The file does not contain channels or the ledger. To back up the whole peer, run 'hyperspace backup'."
                );
            }
        );
    }

    public static Command Import()
    {
        var file = new Argument<FileInfo>("FILE") { Description = "A keystore, or a file that contains a private key in hex." };
        var passwordFile = CreatePasswordOption();
        return new Command("import", "Use an existing key as the wallet key. The previous key is kept as a backup.") { file, passwordFile }.Runs(async cli =>
        {
            var source = GetPasswordFile(cli.Parsed, passwordFile);
            var (wallet, password) = await ReadKeyAsync(cli.Get(file)!.FullName, source, cli.Token);
            ConfigurationFile.Update(cli.Data);
            using var stopped = LockStoppedPeer(cli.Data);
            if (IdentityStore.FindWalletAddress(cli.Data) is { } previous && !wallet.Address.Span.SequenceEqual(previous))
            {
                EnsureReplaceable(cli.Data, EvmAddress.Checksummed(previous));
            }

            if (password is null && IdentityStore.IsWalletEncrypted(cli.Data))
            {
                password = await WalletPassword.GetNewAsync(source, cli.Token);
            }

            var backup = IdentityStore.SaveWallet(cli.Data, wallet, password, RealTime.Clock);
            var result = Describe(wallet, password is not null) with { Backup = backup };
            await cli.ReportAsync(
                result,
                $"The wallet is now {result.Address}. Agents can spend from it, up to the daily limit.",
                password is null
                    ? "The key is not encrypted. To encrypt it, run 'hyperspace wallet encrypt'."
                    : "The key is encrypted, so the peer needs its password to start.",
                backup is null ? null : $"The previous key is in {backup}. Its funds were not moved."
            );
        });
    }

    private static async Task<(Secp256k1Wallet Wallet, string? Password)> ReadKeyAsync(string path, string? passwordFile, CancellationToken cancellationToken)
    {
        try
        {
            var text = TextFile.Read(path, MaxImportLength);
            if (!Keystore.IsKeystore(text))
            {
                return (IdentityStore.ParseWallet(text), null);
            }

            var password = await WalletPassword.GetAsync(passwordFile, "Keystore password: ", cancellationToken);
            return (Keystore.Decrypt(text, password) ?? throw new CommandException($"Wrong password for {path}. Nothing was changed."), password);
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            // The argument is not repeated, because a user may have passed the key itself.
            var reason = e is FileNotFoundException or DirectoryNotFoundException ? "The file does not exist." : e.Message;
            throw CommandException.Usage($"Cannot import the key. {reason} Nothing was changed.");
        }
    }

    /// <summary>Throws if the wallet key must not be replaced, because channels, debts or pending transactions may depend on it.</summary>
    private static void EnsureReplaceable(string data, string address)
    {
        if (DirectoryFindings.HasDatabase(data) || PaymentHistory.Exists(data))
        {
            throw new CommandException(
                $"Cannot replace wallet {address}: this peer has made or received payments, or uses PostgreSQL, so channels and debts may depend on that key. "
                    + "Nothing was changed. Import the key into a new directory with --data."
            );
        }
    }

    private static DataDirectoryLock LockStoppedPeer(string data)
    {
        try
        {
            PrivateFiles.CreateDirectory(data);
            return DataDirectoryLock.Acquire(data);
        }
        catch (CommandException e) when (e.ExitCode == DataDirectoryLock.ExitCode)
        {
            throw new CommandException($"A peer is running in {data}. Run 'hyperspace stop' first. Nothing was changed.");
        }
    }

    internal static Option<string?> CreatePasswordOption() =>
        new("--password-file")
        {
            Description = $"The file that contains the password (default: {WalletPassword.Variable}, the peer's --wallet-password-file, or a prompt).",
            HelpName = "file",
        };

    internal static string? GetPasswordFile(ParseResult parsed, Option<string?> option)
    {
        if (parsed.GetValue(option) is { } file)
        {
            // The command line overrides the environment.
            WalletPassword.Inherited = null;
            return file;
        }

        return new Settings(parsed.GetValue(CommonOptions.Data)!.FullName).PasswordFile;
    }

    private static KeyFile Describe(IWallet wallet, bool isEncrypted) => new(EvmAddress.Checksummed(wallet.Address.Span), isEncrypted);

    private sealed record KeyFile(string Address, bool Encrypted, string? File = null, string? Backup = null);
}
