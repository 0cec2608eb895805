using System.Collections.Immutable;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Internal.Util;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Reads a profile with the SDK, but fails where that would pass over a section that it cannot use.</summary>
internal sealed class AwsProfiles(AwsEnvironment environment)
{
    /// <summary>Parts of the names of the settings that choose an identity. They also match most misspellings.</summary>
    private static readonly ImmutableArray<string> _wordsOfIdentity = ["key", "role", "source", "credential", "sso_", "login_", "identity"];

    public string Places => $"{environment.CredentialsFile} and {environment.ConfigFile}";

    private string[] Files => [environment.CredentialsFile, environment.ConfigFile];

    /// <summary>Returns null if neither file has the profile.</summary>
    public CredentialProfile? Find(string name)
    {
        bool isWritten = ReadSections(name).Count > 0;
        try
        {
            if (new SharedCredentialsFile(environment.CredentialsFile).TryGetProfile(name, out var profile) || !isWritten)
            {
                return profile;
            }
        }
        catch (AmazonClientException invalid)
        {
            throw new ConfdException($"ssm: cannot use the profile {name} of {Places}: {invalid.Message}", invalid);
        }

        string header = name == "default" ? "" : $", and [profile {name}] in config";
        throw new ConfdException(
            $"ssm: cannot use the profile {name} of {Places}: write its header as [{name}] in credentials{header}, "
            + "and check its values, such as retry_mode, which must be standard or adaptive");
    }

    /// <summary>False for a profile that is missing, or has only settings such as the region.</summary>
    public bool ChoosesIdentity(string name)
    {
        environment.RequireNamedFile(AwsEnvironment.CredentialsFileVariable);
        if (Files.FirstOrDefault(file => !File.Exists(file) && Permission.Hides(file)) is { } hidden)
        {
            throw new ConfdException($"ssm: cannot read {hidden}: permission denied: correct its directory's mode, or HOME");
        }

        var settings = ReadSections(name).SelectMany(section => section).Where(setting => setting.Value.Length > 0);
        return settings.Any(setting => _wordsOfIdentity.Any(word => setting.Key.Contains(word, StringComparison.Ordinal)));
    }

    /// <summary>Also true for [Default], so that its keys are not passed over in silence.</summary>
    private static bool IsHeaderOf(string name, string header) =>
        header.Equals(name, StringComparison.OrdinalIgnoreCase)
        || (header.Split([' ', '\t'], 2, StringSplitOptions.TrimEntries) is ["profile", var rest] && rest == name);

    private static List<Dictionary<string, string>> ReadSections(string file, string name)
    {
        string text = File.Exists(file) ? TextFile.Read(file).Text : "";
        var sections = new IniFile(file);
        var headers = sections.ListSectionNames();
        if (headers.Count == 0 && text.Split('\n').Any(line => line.TrimStart() is [not ('#' or ';'), ..]))
        {
            throw new ConfdException($"ssm: {file} has settings but no profile: begin it with the line [{name}]");
        }

        return [.. headers.Where(header => IsHeaderOf(name, header)).Select(header => sections.TryGetSection(header, out var settings)
            ? settings
            : throw new ConfdException($"ssm: [{header}] in {file} has a setting twice: remove one of them"))];
    }

    private List<Dictionary<string, string>> ReadSections(string name)
    {
        var sections = new List<Dictionary<string, string>>();
        foreach (string file in Files)
        {
            try
            {
                sections.AddRange(ReadSections(file, name));
            }
            catch (InvalidDataException)
            {
                // The SDK's message quotes the line, which may have a secret.
                throw new ConfdException($"ssm: a line of {file} is none of [PROFILE], NAME = VALUE and # COMMENT: correct it");
            }
            catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
            {
                throw new ConfdException($"ssm: cannot read {file}: {unreadable.Reason()}", unreadable);
            }
        }

        return sections;
    }
}
