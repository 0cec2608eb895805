namespace Coreutil.Yaml;

/// <summary>Finds the likely mistake in a text that both parsers refuse.</summary>
internal static class SyntaxFault
{
    public static YamlFault Explain(string text, YamlSyntaxException strict, YamlSyntaxException lenient)
    {
        var fault = Choose(text, strict, lenient);

        // A text that was copied from a web page can have this character, which looks like a blank and is none for YAML.
        int foreign = text.IndexOf('\u00A0', StringComparison.Ordinal);
        int line = text.AsSpan(0, Math.Max(foreign, 0)).Count('\n') + 1;
        return foreign >= 0 && line <= fault.Place.Line
            ? fault with { Message = $"{fault.Message.TrimEnd('.')}. Line {line} has a no-break space (U+00A0), which is no blank" }
            : fault;
    }

    /// <summary>The parser that came further has the better answer, because the other may have stopped at a form that is allowed.</summary>
    private static YamlFault Choose(string text, YamlSyntaxException strict, YamlSyntaxException lenient)
    {
        bool isLenientFurther = lenient.Stop.Line > strict.Stop.Line;
        bool isStrictFurther = strict.Stop.Line > lenient.Stop.Line;
        if (!isStrictFurther && IsIndentingTab(text, lenient.Stop))
        {
            return TabAt(lenient.Stop);
        }

        if (!isLenientFurther)
        {
            // The message about a tab names the start of the value before it, which can be many lines away.
            bool isAboutTab = strict.Message.Contains(" tab ", StringComparison.Ordinal);
            return isAboutTab ? TabAt(strict.Stop) : new(strict.Start, strict.Message);
        }

        // The lenient parser reads past a missing quote or bracket, so the earlier place can be the cause too.
        bool isOtherLine = lenient.Start.Line != strict.Start.Line;
        string earlier = isOtherLine ? $" If this line is right, look at line {strict.Start.Line}: {strict.Message}" : "";
        return new(lenient.Start, lenient.Message + earlier);
    }

    private static YamlFault TabAt(YamlPlace place) => new(place, "this line is indented with a tab, which YAML forbids: use spaces");

    private static bool IsIndentingTab(string text, YamlPlace place)
    {
        int number = 0;
        foreach (var line in text.AsSpan().EnumerateLines())
        {
            if (++number == place.Line)
            {
                return place.Column <= line.Length && line[place.Column - 1] == '\t' && line[..place.Column].IsWhiteSpace();
            }
        }

        return false;
    }
}
