using Coreutil.Confd.Settings;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>The profiles of AWS's files <c>config</c> and <c>credentials</c>.</summary>
internal sealed class AwsProfiles
{
    private readonly Dictionary<(string Profile, string Key), string> _values = [];

    /// <summary>A later file wins over an earlier one. A missing file counts as empty.</summary>
    public AwsProfiles(params IEnumerable<string> files)
    {
        foreach (string file in files.Where(file => File.Exists(file) || Permission.Hides(file)))
        {
            Add(Read(file));
        }
    }

    public string? Find(string profile, string key) => _values.GetValueOrDefault((profile, key));

    public AwsKeys? FindKeys(string profile) =>
        (Find(profile, "aws_access_key_id"), Find(profile, "aws_secret_access_key")) is ({ } id, { } secret)
            ? new(id, secret, Find(profile, "aws_session_token") ?? "", $"the profile {profile}")
            : null;

    private static string Read(string file)
    {
        try
        {
            return TextFile.Read(file).Text;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"ssm: cannot read {file}: {unreadable.Reason()}", unreadable);
        }
    }

    private void Add(string text)
    {
        string profile = "";
        foreach (string line in text.Split('\n').Select(line => line.Split([" #", " ;", "\t#", "\t;"], StringSplitOptions.None)[0].Trim()))
        {
            if (line is ['[', .. var header, ']'])
            {
                string name = header.Trim();
                profile = name.StartsWith("profile ", StringComparison.Ordinal) ? name["profile ".Length..].Trim() : name;
            }
            else if (line.Split('=', 2, StringSplitOptions.TrimEntries) is [var key, { Length: > 0 } value])
            {
                _values[(profile, key)] = value.Trim('"', '\'');
            }
        }
    }
}
