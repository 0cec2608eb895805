using System.Text.RegularExpressions;
using Coreutil.Core.Go;
using Coreutil.Yaml;

namespace Coreutil.CloudInit;

/// <summary>Finds text that follows the rules of YAML, but does not arrive as its author has written it.</summary>
internal static partial class LostText
{
    private const string UseBlock = "write \"content: |\"";

    /// <summary>Names the first line in which a key or a value has bytes that are no UTF-8. In a comment they do no harm.</summary>
    public static Finding? FindForeignBytes(string text, YamlNode root)
    {
        if (!RawText.HasInvalidBytes(text) || FindForeignScalar(root) is not { } scalar)
        {
            return null;
        }

        int line = 0;
        foreach (var range in text.AsSpan().Split('\n'))
        {
            if (++line >= scalar.Place.Line && RawText.HasInvalidBytes(text.AsSpan(range)))
            {
                break;
            }
        }

        const string Message = "this line is not UTF-8. Files keep such bytes, and other values lose them: save the text as UTF-8";
        return new(line, 1, IsError: false, Message);
    }

    /// <summary>The message leaves out the tag, because it can be a password.</summary>
    public static void WarnOfTag(Section section, YamlNode value)
    {
        // Programs that write YAML put a lone ! before some texts.
        if (value is YamlNode.Scalar { Tag: { } tag } scalar && tag.StartsWith('!') && (tag.Length > 1 || scalar.IsNull))
        {
            section.Warn(value.Place, "YAML takes a word that begins with ! for a tag, and drops it: put the whole text in quotes");
        }
    }

    /// <summary>A text that begins in the line of its key gets no warning, because programs that write YAML wrap long texts so.</summary>
    public static void WarnOfMissingBar(Section section, YamlNode.Scalar? content)
    {
        if (content is not { IsPlain: true, Tag: null } || section.FindKey("content") is not { } key)
        {
            return;
        }

        int distance = content.Place.Line - key.Line;
        if (content.Place.Column > key.Column && (distance > 1 || (distance == 1 && content.SpansLines)))
        {
            section.Advise(key, $"without | YAML joins the lines below and drops those that begin with #: {UseBlock}");
        }
    }

    /// <summary>Returns the content of a unit or a drop-in.</summary>
    public static string ReadUnitContent(Section section)
    {
        string content = section.Text("content");
        if (JoinedSection().IsMatch(content) && section.FindKey("content") is { } key)
        {
            section.Warn(key, $"a section and its settings are in one line, as YAML joins lines after > or in quotes: {UseBlock}");
        }

        return content;
    }

    private static YamlNode? FindForeignScalar(YamlNode node) => node switch
    {
        YamlNode.Scalar scalar => RawText.HasInvalidBytes(scalar.Value) ? scalar : null,
        YamlNode.Sequence list => list.Items.Select(FindForeignScalar).FirstOrDefault(found => found is not null),
        YamlNode.Mapping map => map.Entries.Select(entry => FindForeignScalar(entry.Key) ?? FindForeignScalar(entry.Value))
            .FirstOrDefault(found => found is not null),
        _ => null,
    };

    [GeneratedRegex(@"^\[[A-Z][\w-]*\] +[\w-]+=", RegexOptions.Multiline)]
    private static partial Regex JoinedSection();
}
