using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Fleetctl.Setup.Options;

namespace Coreutil.Applets.Setup;

/// <summary>Reads the options for an existing etcd 3 on the machine that has their files.</summary>
internal sealed class EtcdOptions : ExternalEtcdOptions
{
    /// <exception cref="WrongOptionException">An option is wrong.</exception>
    public EtcdChoices Read(ParseResult parsed)
    {
        if (FindError(parsed) is { } error)
        {
            throw new WrongOptionException(error);
        }

        string? password = ReadFile(parsed, Password)?.TrimEnd('\n');
        if (password is not null && (password.Length == 0 || password.Any(char.IsControl)))
        {
            throw new WrongOptionException($"{parsed.GetValue(Password)} must have the password as its only line");
        }

        var origins = ReadUrls(parsed)?.Select(url => new Uri(url).GetLeftPart(UriPartial.Authority));
        string? urls = origins is null ? null : string.Join(',', origins);
        string? user = parsed.GetValue(User);
        return new(urls, ReadFile(parsed, Authorities), ReadFile(parsed, Certificate), ReadFile(parsed, Key), user, password);
    }

    private static string? ReadFile(ParseResult parsed, Option<string> option)
    {
        try
        {
            return parsed.GetValue(option) is { } path ? TextFile.Read(path).Text : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new WrongOptionException($"{option.Name} {parsed.GetValue(option)}: {failure.Reason()}", failure);
        }
    }
}
