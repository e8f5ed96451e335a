using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Recognizes what a spreadsheet does to a value that nobody has edited, in the number and date formats of any country.</summary>
internal static partial class SpreadsheetText
{
    // A spreadsheet keeps 15 digits, and shows about ten of a fraction.
    private const int KeptDigits = 15;
    private const int ShownDigits = 9;

    // A date or a number has at most a month's abbreviation, so more letters mean text, which no spreadsheet rewrites.
    private const int MaxLettersInValue = 3;
    private const double MaxSerialDate = 2_958_465;

    private static readonly string[] TrueWords = ["true", "wahr", "vrai", "verdadero", "vero", "waar", "verdadeiro", "prawda", "истина"];
    private static readonly string[] FalseWords = ["false", "falsch", "faux", "falso", "onwaar", "fałsz", "ложь"];

    /// <summary>Returns whether two texts differ at most in surrounding spaces and in their line endings.</summary>
    public static bool IsSame(string original, string cell) => Clean(original) == Clean(cell);

    /// <summary>Returns whether a cell may be the original, as a spreadsheet saves it.</summary>
    public static bool MayBeRewrite(string original, string cell)
    {
        original = Clean(original);
        cell = Clean(cell);
        if (original == cell || IsSameWord(TrueWords) || IsSameWord(FalseWords) || (ReadDuration(original) is { } seconds && seconds == ReadDuration(cell)))
        {
            return true;
        }

        var before = Number().Match(original);
        var after = Number().Match(cell);
        return before.Success && after.Success ? IsSameNumber(before, after) : IsSameDate(original, cell);

        bool IsSameWord(string[] words) => words.Contains(original, StringComparer.OrdinalIgnoreCase) && words.Contains(cell, StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>Returns whether a cell has another value than the original. A number or a date in an unknown format may be the same.</summary>
    public static bool IsCertainlyChanged(string original, string cell)
    {
        var isText = original.Count(char.IsLetter) > MaxLettersInValue || !original.Any(char.IsAsciiDigit);
        var isKnownFormat = HasSameFormat(original, cell) || Number().IsMatch(cell) || ReadDates(cell).Any();
        return (isText || isKnownFormat) && !MayBeRewrite(original, cell);
    }

    private static bool HasSameFormat(string original, string cell) => Digit().Replace(original, "0") == Digit().Replace(cell, "0");

    /// <summary>Returns the seconds of a duration, or null. Two numbers are hours and minutes, unless the second has a fraction.</summary>
    private static decimal? ReadDuration(string text)
    {
        if (!Duration().IsMatch(text))
        {
            return null;
        }

        var parts = text.Replace(',', '.').Split(':').Select(part => decimal.Parse(part, CultureInfo.InvariantCulture)).ToList();
        var total = parts.Aggregate((sum, part) => (sum * TimeSpan.SecondsPerMinute) + part);
        return parts.Count == 2 && !text.ContainsAny('.', ',') ? total * TimeSpan.SecondsPerMinute : total;
    }

    private static string Clean(string text) => text.Trim().ReplaceLineEndings("\n");

    private static bool IsSameNumber(Match before, Match after)
    {
        // No spreadsheet adds leading zeros, or changes a currency.
        var addsZeros = after.Groups["digits"].Value is ['0', >= '0' and <= '9', ..];
        var currency = after.Groups["currency"].Value;
        if (addsZeros || (currency.Length > 0 && currency != before.Groups["currency"].Value))
        {
            return false;
        }

        return ReadNumbers(after).Any(shown => ReadNumbers(before).Any(exact => IsRounded(exact.Value, shown)));

        bool IsRounded(double exact, (double Value, int Digits) shown)
        {
            // Percentages and prices are shown with two decimals.
            if (after.Groups["percent"].Success == before.Groups["percent"].Success && after.Groups["digits"].Value is [.., '.' or ',', _, _])
            {
                var halfStep = after.Groups["percent"].Success ? 0.005 / 100 : 0.005;
                var hasUnit = after.Groups["percent"].Success || currency.Length > 0;
                if (hasUnit && Math.Abs(exact - shown.Value) <= halfStep * (1 + 1e-9))
                {
                    return true;
                }
            }

            var mayBeShortened = after.Groups["exponent"].Success || (shown.Digits >= ShownDigits && !double.IsInteger(shown.Value));
            if (mayBeShortened)
            {
                return Round(exact, Math.Min(shown.Digits, KeptDigits)) == Round(shown.Value, Math.Min(shown.Digits, KeptDigits));
            }

            // A longer integer ends with zeros instead of its last digits. Any other change of those digits is a person's.
            var digits = after.Groups["digits"].Value;
            var isCut = shown.Digits > KeptDigits && digits.TrimEnd('0').Length <= KeptDigits;
            return shown.Digits > KeptDigits
                ? digits == before.Groups["digits"].Value.TrimStart('0') || (isCut && Math.Abs(exact - shown.Value) <= Math.Abs(exact) * 1e-14)
                : Round(exact, KeptDigits) == Round(shown.Value, KeptDigits);
        }

        static string Round(double value, int digits) => value.ToString($"E{Math.Max(digits, 1) - 1}", CultureInfo.InvariantCulture);
    }

    /// <summary>Returns the values that a number has with a decimal point and with a decimal comma, and their counts of significant digits.</summary>
    private static IEnumerable<(double Value, int Digits)> ReadNumbers(Match number)
    {
        var digits = number.Groups["digits"].Value;
        var sign = number.Groups["minus"].Success ? "-" : "";
        string[] readings = [digits, string.Concat(digits.Select(SwapSeparator))];
        foreach (var plain in readings.Where(text => Grouped().IsMatch(text)).Select(text => string.Concat(text.Where(c => char.IsAsciiDigit(c) || c == '.'))))
        {
            var value = double.Parse($"{sign}{plain}{number.Groups["exponent"]}", CultureInfo.InvariantCulture);
            yield return (number.Groups["percent"].Success ? value / 100 : value, plain.TrimStart('0', '.').Count(char.IsAsciiDigit));
        }

        static char SwapSeparator(char c) =>
            c switch
            {
                '.' => ',',
                ',' => '.',
                _ => c,
            };
    }

    private static bool IsSameDate(string original, string cell)
    {
        // Other digits in the same format are a person's, even if they only swap the day and the month.
        if (HasSameFormat(original, cell))
        {
            return false;
        }

        var shown = ReadDates(cell).ToList();
        if (double.TryParse(cell.Replace(',', '.'), CultureInfo.InvariantCulture, out var serial) && serial is >= 0 and < MaxSerialDate)
        {
            shown = [DateTime.FromOADate(serial)];
        }

        return ReadDates(original).Any(exact => shown.Exists(date => date == exact || date == exact.AddTicks(-(exact.Ticks % TimeSpan.TicksPerMinute))));
    }

    /// <summary>Returns the times that a text means with the month first, the day first and the year first.</summary>
    private static IEnumerable<DateTime> ReadDates(string text)
    {
        // The general parser would take the day for a year.
        if (DateTime.TryParseExact(text, ["d-MMM", "d. MMM"], CultureInfo.InvariantCulture, DateTimeStyles.None, out var day))
        {
            yield return day;
        }

        string[] orders = ["$1/$2/$3", "$2/$1/$3", "$2/$3/$1"];
        string[] readings = [text, .. orders.Select(order => NumericDate().Replace(text, date => date.Result(order).Trim('/')))];
        foreach (var reading in readings.Where(reading => reading.Any(char.IsAsciiDigit)))
        {
            if (DateTime.TryParse(reading, CultureInfo.InvariantCulture, DateTimeStyles.AllowWhiteSpaces | DateTimeStyles.AdjustToUniversal, out var date))
            {
                yield return date;
            }
        }
    }

    [GeneratedRegex(
        @"\A(?:(?<minus>[-(])|\+)?(?<currency>\p{Sc})?\s?(?<minus>-)?(?<digits>[0-9]{1,3}(?:[.,'\s][0-9]{3})+(?:[.,][0-9]+)?|[0-9]*[.,]?[0-9]+|[0-9]+\.)"
            + @"(?<exponent>[eE][-+]?[0-9]{1,3})?\s?(?:(?<percent>%)|(?<currency>\p{Sc}))?(?:\)|(?<minus>-))?\z"
    )]
    private static partial Regex Number();

    [GeneratedRegex(@"\A(?:[0-9]*|[0-9]{1,3}(?:[,'\s][0-9]{3})+)(?:\.[0-9]*)?\z")]
    private static partial Regex Grouped();

    [GeneratedRegex(@"\A([0-9]{1,2})[-./]([0-9]{1,2})(?:[-./]([0-9]{2,4}))?\.?(?![0-9])")]
    private static partial Regex NumericDate();

    [GeneratedRegex(@"\A[0-9]{1,6}(?::[0-9]{1,2}){1,2}(?:[.,][0-9]{1,9})?\z")]
    private static partial Regex Duration();

    [GeneratedRegex("[0-9]")]
    private static partial Regex Digit();
}
