namespace Coreutil.Yaml;

/// <summary>Finds the likely mistake in a text that both parsers refuse.</summary>
internal static class SyntaxFault
{
    /// <summary>The parser that came further has the better answer, because the other may have stopped at a form that is allowed.</summary>
    public static YamlFault Explain(string text, YamlSyntaxException strict, YamlSyntaxException lenient)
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
