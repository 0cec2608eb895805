namespace Coreutil.Fleetctl.Remarks;

/// <summary>Prints what a user may ignore without harm. A command that knows of a harm refuses instead.</summary>
public static class Notes
{
    public static void Note(this TextWriter error, string text) => error.WriteLine($"Note: {text}");

    /// <param name="texts">Null, as in a response without notes, prints nothing.</param>
    public static void Note(this TextWriter error, IEnumerable<string>? texts)
    {
        foreach (string text in texts ?? [])
        {
            error.Note(text);
        }
    }
}
