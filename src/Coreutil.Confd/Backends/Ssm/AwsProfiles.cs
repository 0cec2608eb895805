using System.Collections.Immutable;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Finds a profile as AWS's command line does, but fails where that would pass over a setting that chooses an identity.</summary>
internal sealed class AwsProfiles(AwsEnvironment environment)
{
    /// <summary>Parts of the names of the settings that choose an identity. They also match most misspellings.</summary>
    private static readonly ImmutableArray<string> _wordsOfIdentity = ["key", "role", "source", "credential", "sso_", "login_", "identity"];

    public string Places => $"{environment.CredentialsFile} and {environment.ConfigFile}";

    public static bool IsOfIdentity(AwsSetting setting) =>
        setting is { Value.Length: > 0, Name: not "role_session_name" }
        && _wordsOfIdentity.Any(word => setting.Name.Contains(word, StringComparison.Ordinal));

    /// <summary>Returns null if neither file has the profile.</summary>
    public AwsProfile? Find(string name)
    {
        var ofCredentials = FindSections(environment.CredentialsFile, name, usualHeader: name);
        var ofConfig = FindSections(environment.ConfigFile, name, usualHeader: $"profile {name}");
        return ofCredentials.Count + ofConfig.Count == 0 ? null : new(name, ListSettings(ofCredentials), ListSettings(ofConfig));
    }

    /// <summary>Returns the settings of a section of config such as [sso-session NAME], also the nested ones.</summary>
    public List<AwsSetting> ReadSection(string kind, AwsSetting reference)
    {
        var sections = AwsFile.Read(environment.ConfigFile).FindAll(section => Split(section.Header, kind) == (kind, reference.Value));
        RefuseRepeated(sections);
        return sections.Count > 0
            ? [.. sections.SelectMany(section => section.Settings).Where(setting => setting.Value.Length > 0)]
            : throw new ConfdException($"ssm: {reference.Place}: {environment.ConfigFile} has no [{kind} {reference.Value}]: add it");
    }

    public void RequireNamedProfile()
    {
        if (environment.NamedProfile is { } named && Find(named) is null)
        {
            throw new ConfdException($"ssm: the profile {named} is not in {Places}: correct AWS_PROFILE") { MayPass = true };
        }
    }

    /// <summary>Returns null for a profile that is missing, or has only settings such as the region.</summary>
    public AwsProfile? FindWithIdentity(string name)
    {
        environment.RequireNamedFile(AwsEnvironment.CredentialsFileVariable);
        string[] files = [environment.CredentialsFile, environment.ConfigFile];
        if (files.FirstOrDefault(file => !File.Exists(file) && Permission.Hides(file)) is { } hidden)
        {
            throw new ConfdException($"ssm: cannot read {hidden}: permission denied: correct its directory's mode, or HOME");
        }

        return Find(name) is { } profile && profile.Settings.Any(IsOfIdentity) ? profile : null;
    }

    /// <summary>Returns the first word as it is written if that is the kind, and the name without its quotes.</summary>
    private static (string Kind, string Name) Split(string header, string kind) =>
        header.Split([' ', '\t'], 2, StringSplitOptions.TrimEntries) is [var first, var rest]
        && first.Equals(kind, StringComparison.OrdinalIgnoreCase)
            ? (first, rest.Trim('"', '\''))
            : ("", header.Trim('"', '\''));

    /// <summary>A header such as [Default], or [prod] in config, is an error if its section would choose an identity.</summary>
    private static List<AwsSection> FindSections(string file, string name, string usualHeader)
    {
        var similar = AwsFile.Read(file).FindAll(section => NameOf(section).Equals(name, StringComparison.OrdinalIgnoreCase));
        var own = similar.FindAll(section => Split(section.Header, "profile") == Split(usualHeader, "profile") || IsDefault(section));
        RefuseRepeated(own);
        foreach (var section in similar.Except(own).Where(HasIdentity))
        {
            bool isOtherProfile = NameOf(section) != name && own.Any(HasIdentity);
            if (!isOtherProfile)
            {
                string advice = $"write it as [{(name == "default" ? name : usualHeader)}], or ask for another profile";
                throw new ConfdException($"ssm: {section.Place}: [{section.Header}] is not the header of the profile {name}: {advice}");
            }
        }

        return own;

        static string NameOf(AwsSection section) => Split(section.Header, "profile").Name;
        static bool HasIdentity(AwsSection section) => section.Settings.Any(IsOfIdentity);
        bool IsDefault(AwsSection section) => name == "default" && section.Header == name;
    }

    private static void RefuseRepeated(List<AwsSection> sections)
    {
        if (sections.GroupBy(section => section.Header).FirstOrDefault(same => same.Count() > 1)?.ToList() is [var first, var second, ..])
        {
            throw new ConfdException($"ssm: {second.Place}: [{second.Header}] is at {first.Place} already: join the two, or remove one");
        }
    }

    private static List<AwsSetting> ListSettings(List<AwsSection> sections)
    {
        var settings = new List<AwsSetting>();
        foreach (var setting in sections.SelectMany(section => section.Settings))
        {
            if (FindFault(setting, settings) is { } fault)
            {
                throw new ConfdException($"ssm: {setting.Place}: {fault}");
            }

            if (setting is { Parent: null, Value.Length: > 0 })
            {
                settings.Add(setting);
            }
        }

        return settings;
    }

    private static string? FindFault(AwsSetting setting, List<AwsSetting> earlier)
    {
        if (setting.Parent is { } parent)
        {
            bool isOfBlock = parent.Value.Length == 0 && !IsOfIdentity(setting);
            return isOfBlock ? null : $"this line is indented more than {parent.Place}, so it is a part of that setting: align the two";
        }

        if (earlier.Find(other => other.Name == setting.Name && other.Value != setting.Value) is { } first)
        {
            return $"the profile has a setting twice, here and at {first.Place}: remove one of them";
        }

        bool isArn = setting.Value.StartsWith("arn:", StringComparison.Ordinal);
        bool isMisspelt = isArn && setting.Name != "role_arn" && setting.Name.StartsWith("role", StringComparison.Ordinal);
        return isMisspelt ? "the name of this setting is misspelt: write role_arn" : null;
    }
}
