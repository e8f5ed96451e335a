namespace Hyperspace.Contracts;

/// <summary>The rule for lists whose pagination cursor is the ID of an item.</summary>
public static class Cursors
{
    /// <summary>Returns the refusal for a cursor that names no item. An empty page would look like the end of the list.</summary>
    /// <param name="item">The kind of item, such as "task".</param>
    public static Refusal Unknown(string item) =>
        new(ErrorCodes.NotFound, $"Invalid value for 'before': the {item} is unknown or has expired. List again without 'before'.");
}
