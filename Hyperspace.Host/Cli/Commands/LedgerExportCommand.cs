using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace ledger export</c> command, which prints all ledger lines as CSV (RFC 4180).</summary>
internal static partial class LedgerExportCommand
{
    private const string Header = "time,entry,kind,account,amount,balance,currency,chain_id,transaction_hash,memo";
    private const string Compacted = "Earlier entries were compacted into totals and are not listed. The balance column includes them.";

    public static Command Create() =>
        new Command("export", "Print the ledger as CSV, with transaction hashes.").Runs(async cli =>
        {
            try
            {
                await using var output = new StreamWriter(Terminal.OpenStandardOutput());
                if (await WriteAsync(after => cli.Api.CallAsync(new LedgerLines(after), cli.Token), output, cli.IsJson))
                {
                    Print.Notices($"{Compacted} To keep entries longer, start the peer with a higher --ledger-retention.");
                }
            }
            catch (Exception e) when (e is CommandException or IOException)
            {
                throw new CommandException($"The export is incomplete. {e.Message}", (e as CommandException)?.Code);
            }
        });

    /// <summary>Writes all pages as CSV, or as one JSON object per line. Returns true if retention has replaced old entries with totals.</summary>
    internal static async Task<bool> WriteAsync(Func<string?, Task<LedgerLinePage>> readPage, TextWriter output, bool json)
    {
        var first = await readPage(null);
        if (!json)
        {
            // The notice is part of the file, because its reader may never see this command's messages.
            await output.WriteAsync(first.Compacted ? $"{Header}\r\n,,compacted,,,,,,,{Compacted}\r\n" : $"{Header}\r\n");
        }

        for (var page = first; page is not null; page = page.Next is null ? null : await readPage(page.Next))
        {
            foreach (var line in page.Lines)
            {
                await output.WriteAsync(json ? JsonSerializer.Serialize(line, ApiJson.Options) + "\n" : FormatRow(line) + "\r\n");
            }
        }

        return first.Compacted;
    }

    private static string FormatRow(StatementLine line) =>
        string.Join(
            ',',
            line.Time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture),
            FormatText(line.EntryId),
            line.Kind,
            FormatText(line.Account),
            FormatAmount(line.Amount, line.Currency),
            FormatAmount(line.Balance, line.Currency),
            line.Currency,
            line.ChainId?.ToString(CultureInfo.InvariantCulture),
            FormatText(line.TransactionHash ?? ""),
            FormatText(line.Memo)
        );

    // The API returns an amount that exceeds a decimal in micro-units.
    private static string FormatAmount(ExactNumber amount, string currency) =>
        amount.IsText && currency != "WEI" ? $"{amount.Text[..^6]}.{amount.Text[^6..]}" : amount.Text;

    private static string FormatText(string untrusted)
    {
        var text = FormulaStart().Replace(Print.EscapeLine(untrusted), "'");
        return text.AsSpan().ContainsAny(',', ';', '"') ? $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"" : text;
    }

    // In many locales, a spreadsheet starts a new cell at a semicolon, even inside our quotes. Some also accept the full-width signs.
    [GeneratedRegex("""(?<=^|;)(?=[\s"]*[=+\-@\uFF1D\uFF0B\uFF0D\uFF20])""")]
    private static partial Regex FormulaStart();
}
