namespace Hyperspace.Host.Cli.Tables;

/// <summary>Compares two rows by the shapes of their cells, to find which one names the columns below them.</summary>
internal static class CellShapes
{
    /// <summary>The shapes, from the most to the least likely for a column's name.</summary>
    private enum Shape
    {
        Identifier,
        Word,
        TwoWords,
        Sentence,
        Value,
        Blank,
    }

    /// <summary>Returns whether all of a row's cells are lowercase names, such as <c>due_date</c>.</summary>
    public static bool AreIdentifiers(GridRow row) => row.Cells.All(cell => GetShape(cell) is Shape.Identifier or Shape.Blank);

    /// <summary>Returns the row that the content shows to be the header, or null if it shows both or neither.</summary>
    public static GridRow? FindHeader(GridRow upper, GridRow lower, IReadOnlyList<GridRow> below)
    {
        var isUpper = below.Count == 0;
        var isLower = false;
        foreach (var (index, cell) in lower.Cells.Index().Where(entry => !GridRow.IsBlank(entry.Item)))
        {
            var column = below.Select(row => row.At(index)).Where(other => !GridRow.IsBlank(other)).ToList();
            var shapes = column.ConvertAll(GetShape);
            var shape = GetShape(cell);
            var above = GetShape(upper.At(index));
            var looksLikeData = shape >= Shape.Sentence && shapes.Contains(shape);
            var standsOut = shapes.Count > 0 && shape < shapes.Min();
            isUpper |= column.Contains(cell) || (above < shape && (above == Shape.Identifier || looksLikeData));
            isLower |= standsOut && (shape < above || shapes.Min() == Shape.Value);
        }

        return (isUpper, isLower) switch
        {
            (true, false) => upper,
            (false, true) => lower,
            _ => null,
        };
    }

    private static Shape GetShape(object? cell) =>
        (cell as string)?.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries) switch
        {
            _ when GridRow.IsBlank(cell) => Shape.Blank,
            null => Shape.Value,
            [var word] when char.IsLower(word[0]) && word.All(c => char.IsLetterOrDigit(c) || c == '_') => Shape.Identifier,
            [var code] when code.Any(c => char.IsDigit(c) || c == '@') => Shape.Value,
            [var number, ..] when char.IsDigit(number[0]) => Shape.Value,
            [_] => Shape.Word,
            [_, _] => Shape.TwoWords,
            _ => Shape.Sentence,
        };
}
