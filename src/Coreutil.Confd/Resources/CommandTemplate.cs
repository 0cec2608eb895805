using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Resources;

/// <summary>A check_cmd or reload_cmd as a template, in which <c>{{.src}}</c> and <c>{{.dest}}</c> stand for paths.</summary>
internal static partial class CommandTemplate
{
    /// <param name="name">What errors call the template.</param>
    /// <param name="command">The template.</param>
    /// <param name="source">The rendered file.</param>
    /// <param name="destination">Null in upstream's form of the call, which has no <c>{{.dest}}</c>.</param>
    /// <exception cref="TemplateException">The command is no valid template.</exception>
    public static string Fill(string name, string command, string source, string? destination)
    {
        var data = new GoMap { ["src"] = GoText.FromUtf16(source) };
        if (destination is not null)
        {
            data["dest"] = GoText.FromUtf16(destination);
        }

        return Encoding.UTF8.GetString(Template.Parse(name, GoText.ToBytes(GoText.FromUtf16(command)), []).Execute(Value.Of(data)));
    }

    /// <summary>True if the template named an unknown field. The shell would read Go's text for that as a redirection.</summary>
    public static bool LacksValue(string filled) => filled.Contains("<no value>", StringComparison.Ordinal);

    /// <summary>False also for an invalid template, which <see cref="Fill"/> reports.</summary>
    public static bool NamesUnknownField(string command)
    {
        try
        {
            return !LacksValue(command) && LacksValue(Fill("command", command, "source", "destination"));
        }
        catch (TemplateException)
        {
            return false;
        }
    }

    /// <summary>True if the command cannot see the rendered file. One with a misspelt field is meant to see it.</summary>
    /// <exception cref="TemplateException">The command is no valid template.</exception>
    public static bool IgnoresSource(string command, string? destination)
    {
        string filled = Fill("checkcmd", command, "one", destination);
        return !LacksValue(filled) && filled == Fill("checkcmd", command, "another", destination);
    }

    /// <summary>Returns <c>{{.src}}</c> and <c>{{.dest}}</c>, as far as the command has them.</summary>
    public static IEnumerable<string> PlaceholdersIn(string command) =>
        Placeholder().Matches(command).Select(found => "{{" + found.Groups[1].Value + "}}").Distinct();

    [GeneratedRegex(@"\{\{-?\s*(\.src|\.dest)\s*-?\}\}")]
    private static partial Regex Placeholder();
}
