namespace Hyperspace.Actors.Network.Records;

/// <summary>Names the slot of a note's vectors. It has the form <c>A#B</c>, so a takedown of the note covers it.</summary>
internal static class VectorSlot
{
    private const string Suffix = "#vectors";

    /// <summary>Returns the slot for a note's ID.</summary>
    public static string For(string noteId) => noteId + Suffix;

    /// <summary>Returns the note's ID in a slot, or an empty string if the slot has another form.</summary>
    public static string GetNoteId(string slot) => slot.EndsWith(Suffix, StringComparison.Ordinal) ? slot[..^Suffix.Length] : "";
}
