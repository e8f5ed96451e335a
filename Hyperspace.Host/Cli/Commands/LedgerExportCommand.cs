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
    private const int MicroUnitDigits = 6;
    private const string GasCurrency = "WEI";
    private const string Header = "time,entry,kind,account,amount,balance,currency,chain_id,transaction_hash,memo";
    private const string Compacted = "Earlier entries were compacted into totals and are not listed. The balance column includes them.";

    public static Command Create() =>
        new Command("export", "Print the ledger as CSV, with transaction hashes.").Runs(async cli =>
        {
            try
            {
                await using var output = new StreamWriter(Terminal.OpenStandardOutput());
                var summary = await WriteAsync(after => cli.Api.CallAsync(new LedgerLines(after), cli.Token), output, cli.IsJson);
                if (summary.IsCompacted)
                {
                    Print.Notices($"{Compacted} To keep entries longer, raise --ledger-retention or --max-disk.");
                }
            }
            catch (Exception e) when (e is CommandException or IOException)
            {
                throw new CommandException($"The export is incomplete. {e.Message}", (e as CommandException)?.Code);
            }
        });

    /// <summary>Writes all pages as CSV, or as one JSON object per line.</summary>
    internal static async Task<Summary> WriteAsync(Func<string?, Task<LedgerLinePage>> readPage, TextWriter output, bool json)
    {
        var page = await readPage(null);
        var summary = new Summary(page.Compacted);
        if (!json)
        {
            // The notice is part of the file, because its reader may never see this command's messages.
            await output.WriteAsync(summary.IsCompacted ? $"{Header}\r\n{FormatCompactedRow()}\r\n" : $"{Header}\r\n");
        }

        while (true)
        {
            foreach (var line in page.Lines)
            {
                await output.WriteAsync(json ? JsonSerializer.Serialize(line, ApiJson.Options) + "\n" : FormatRow(line) + "\r\n");
            }

            if (page.Next is null)
            {
                return summary;
            }

            page = await readPage(page.Next);
        }
    }

    private static string FormatCompactedRow()
    {
        var cells = new Dictionary<string, string> { ["kind"] = "compacted", ["memo"] = Compacted };
        return string.Join(',', Header.Split(',').Select(column => cells.GetValueOrDefault(column, "")));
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

    // The API returns an amount that is too large for a decimal as a string of micro-units. Gas amounts are whole wei, and need no decimal point.
    private static string FormatAmount(ExactNumber amount, string currency) =>
        amount.IsText && currency != GasCurrency ? $"{amount.Text[..^MicroUnitDigits]}.{amount.Text[^MicroUnitDigits..]}" : amount.Text;

    private static string FormatText(string untrusted)
    {
        var text = FormulaStart().Replace(Print.EscapeLine(untrusted), "'");
        return text.AsSpan().ContainsAny(',', ';', '"') ? $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"" : text;
    }

    // In many locales, a spreadsheet starts a new cell at a semicolon, even inside our quotes. Some also accept the full-width signs.
    [GeneratedRegex("""(?<=^|;)(?=[\s"]*[=+\-@\uFF1D\uFF0B\uFF0D\uFF20])""")]
    private static partial Regex FormulaStart();

    /// <summary>The outcome of an export.</summary>
    /// <param name="IsCompacted">Whether retention has replaced old entries with totals.</param>
    internal readonly record struct Summary(bool IsCompacted);
}
