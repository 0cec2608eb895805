using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Units;

/// <summary>
/// Chooses the directory of a service's credentials. All supervisors of a host share /run/credentials/UNIT, so a link to the state
/// directory says who has it. Any other supervisor gives its service a spare directory, and keeps that until the service is down.
/// </summary>
internal sealed class CredentialsPlace(string unit, string stateDirectory)
{
    public string? OwnClaim => Owner == stateDirectory ? Claim : null;

    private string Usual => ServiceContextReader.DirectoryOfCredentials(unit);

    private string Claim => ServiceContextReader.DirectoryOfCredentials($".owners/{unit}");

    private string? Owner => Path.Exists(Claim) ? new FileInfo(Claim).LinkTarget : null;

    private string Spare => ServiceContextReader.DirectoryOfCredentials($".{UnitdOptions.IdentityOf(stateDirectory)}/{unit}");

    /// <summary>Takes a directory, and returns the settings with its path.</summary>
    public ServiceContext Take(ServiceContext context) => !NeedsSpare(context) ? context : context with
    {
        Credentials = [.. context.Credentials.Select(credential => credential with { Path = ToSpare(credential.Path) })],
        Environment = [.. context.Environment.Select(variable => KeyValuePair.Create(variable.Key, ToSpare(variable.Value)))],
        EnvironmentFiles = [.. context.EnvironmentFiles.Select(file => file with { Path = ToSpare(file.Path) })],
        Input = context.Input.Path is { } input ? context.Input with { Path = ToSpare(input) } : context.Input,
    };

    /// <param name="taken">The result of <see cref="Take"/>.</param>
    public ServiceCommand Adapt(ServiceCommand command, ServiceContext taken)
    {
        bool hasSpare = taken.Credentials.Any(credential => Path.GetDirectoryName(credential.Path) == Spare);
        return hasSpare ? command with { Words = [.. command.Words.Select(ToSpare)] } : command;
    }

    private string ToSpare(string text) => text.Replace(Usual, Spare, StringComparison.Ordinal);

    private bool NeedsSpare(ServiceContext context)
    {
        if (context.Credentials.IsEmpty)
        {
            return false;
        }

        if (Directory.Exists(Spare))
        {
            return true;
        }

        try
        {
            if (Owner is { } gone && !Directory.Exists(gone))
            {
                File.Delete(Claim);
            }

            HeldPath.OpenDirectory(Path.GetDirectoryName(Claim)!, ExecDirectory.ParentMode).Dispose();
            File.CreateSymbolicLink(Claim, stateDirectory);
            return false;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return Owner is { } owner && owner != stateDirectory;
        }
    }
}
