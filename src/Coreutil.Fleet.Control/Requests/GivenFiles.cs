using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests;

/// <summary>Reads the unit files of a request, which it gives as texts or as the hashes of stored ones.</summary>
internal sealed class GivenFiles(OperationContext context)
{
    public async Task<Dictionary<string, StoredUnit>> ReadAsync(IEnumerable<DeployFile> given, CancellationToken cancel)
    {
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        var texts = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach (var file in given)
        {
            var unit = await ReadFileAsync(file ?? throw Invalid("a file is null"), texts, cancel);
            if (!files.TryAdd(file.Name, unit) && files[file.Name] != unit)
            {
                throw Invalid($"{file.Name} is given twice, with different contents");
            }
        }

        return files;
    }

    /// <summary>Copies the uploads of these files to enough members. That may take long, so call it before the lock.</summary>
    public async Task ReplicateAsync(IEnumerable<StoredUnit> files, CancellationToken cancel)
    {
        string? refusal = await UploadRule.EnforceAsync(context.Files, files, context.ReadAsync, cancel);
        ThrowIfRefused(refusal, ErrorCode.UploadMissing);
    }

    /// <param name="texts">The files that were read already, by hash. The instances of a rollback share one.</param>
    private async Task<StoredUnit> ReadFileAsync(DeployFile file, Dictionary<string, string?> texts, CancellationToken cancel)
    {
        ThrowIfRefused(UnitName.Refusal(file.Name), ErrorCode.Invalid);
        string? text = file.Text;
        if (text is null && file.Hash is { Length: 40 } hash && hash.All(char.IsAsciiHexDigit) && !texts.TryGetValue(hash, out text))
        {
            texts[hash] = text = await RegistryCall.RunAsync(context.Registry.ReadUnitAsync(hash, cancel));
        }

        if (text is null)
        {
            throw NotFound($"{file.Name}: this version is not in the registry any more: deploy its file");
        }

        var options = UnitText.Read(text);
        var (unit, refusal) = options.IsEmpty ? (null, "the file has no settings") : UnitText.FromOptions(file.Name, options);
        return unit ?? throw Invalid($"{file.Name}: {refusal}");
    }
}
