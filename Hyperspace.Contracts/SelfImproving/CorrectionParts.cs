namespace Hyperspace.Contracts.SelfImproving;

/// <summary>The parts of a reviewer's correction. A results file and the Review page write both into one text, which the model reads whole.</summary>
/// <param name="Answer">The right answer, or an empty string.</param>
/// <param name="Remark">The reviewer's remark, or an empty string.</param>
public sealed record CorrectionParts(string Answer, string Remark)
{
    private const string Label = "Remark: ";
    private const string Separator = $"\n\n{Label}";

    /// <summary>Splits a correction. A text without a labelled remark is an answer.</summary>
    public static CorrectionParts Parse(string text) =>
        text.Split(Separator, 2) switch
        {
            _ when text.StartsWith(Label, StringComparison.Ordinal) => new("", text[Label.Length..]),
            [var answer, var remark] => new(answer, remark),
            _ => new(text, ""),
        };

    /// <summary>Returns the correction's text.</summary>
    public override string ToString() =>
        (Answer, Remark) switch
        {
            (_, "") => Answer,
            ("", _) => Label + Remark,
            _ => Answer + Separator + Remark,
        };
}
