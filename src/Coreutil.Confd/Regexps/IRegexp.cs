namespace Coreutil.Confd.Regexps;

/// <summary>A regular expression of a template. All texts are byte strings.</summary>
internal interface IRegexp
{
    /// <summary>Returns the leftmost match, or null.</summary>
    string? Find(string text);

    string ReplaceAll(string text, string replacement);
}
