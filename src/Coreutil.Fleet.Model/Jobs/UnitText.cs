using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Reads and creates the unit files of the registry. Their texts are normalised, and their keys are SHA-1 hashes.</summary>
public static class UnitText
{
    /// <summary>Returns the options of a stored text. The list is empty if the text cannot be parsed, which only a foreign program can cause.</summary>
    public static ImmutableArray<UnitOption> Read(string text) => UnitFileParser.Parse(text) is UnitFileResult.Parsed parsed ? parsed.File.Options : [];

    /// <summary>Converts options to a stored unit, or returns the reason why they are refused.</summary>
    public static (StoredUnit? Unit, string? Refusal) FromOptions(string name, ImmutableArray<UnitOption> options)
    {
        // Upstream fleet serialises the options and parses the result. It refuses options that do not survive this, such as an overlong line.
        switch (UnitFileParser.Parse(new UnitFile(options).Serialise()))
        {
            case UnitFileResult.Refused refused:
                return (null, refused.Failure.What);
            case UnitFileResult.Parsed parsed:
                string text = parsed.File.Serialise();
                return ReadRequirements(name, parsed.File.Options).FindContradiction() is { } contradiction
                    ? (null, contradiction)
                    : (new(HashOf(text), text), null);
            default:
                throw new InvalidOperationException("unknown result");
        }
    }

    public static XFleetRequirements ReadRequirements(string name, ImmutableArray<UnitOption> options) => XFleetRequirements.Read(name, new(options));

#pragma warning disable CA5350 // The hash is only an identifier. Upstream fleet's registry requires SHA-1.
    public static string HashOf(string text) => Convert.ToHexStringLower(SHA1.HashData(Encoding.UTF8.GetBytes(text)));
#pragma warning restore CA5350
}
