using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Requests;

/// <summary>
/// Judges each pair of a secret's value and a <see cref="SecretUse"/>, whichever of the two a command changes. A pair that is invalid
/// already gets only a note, so that the cluster can still be deployed and repaired.
/// </summary>
/// <param name="key">Without it no stored value can be read, and so none is refused.</param>
internal sealed class SecretCheck(IRegistry registry, SecretKeys? key, TimeProvider time)
{
    /// <summary>Judges the files of a command against the current values.</summary>
    public async Task<Verdict> JudgeUnitsAsync(Proposal proposal, CancellationToken cancel)
    {
        var now = time.GetUtcNow();
        var verdict = new Verdict();
        foreach (var uses in SecretUse.Of(proposal.Changed, now).GroupBy(use => use.Secret))
        {
            if (await OpenAsync(proposal.Before.CurrentSecret(uses.Key), cancel) is { } value)
            {
                verdict = verdict.And(Judge(uses, value, IsTolerated));

                bool IsTolerated(SecretUse use) => IsPresent(use) || (proposal.IsRollback && ServesOtherHost(use, uses, value));
            }
        }

        return verdict;

        bool IsPresent(SecretUse use) =>
            SecretUse.Of(proposal.Before, now).Any(old => (old.Secret, old.Reader) == (use.Secret, use.Reader));
    }

    /// <summary>Judges new values against the present uses.</summary>
    public async Task<Verdict> JudgeValuesAsync(Dictionary<string, byte[]> values, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var verdict = new Verdict();
        var now = time.GetUtcNow();
        var concerned = SecretUse.Of(snapshot, now).Where(use => values.ContainsKey(use.Secret));
        var withoutPreviews = PreviewEvictions.Without(snapshot, [.. snapshot.Previews.Values.Where(one => !one.IsRemoved)]);
        var permanentReaders = SecretUse.Of(withoutPreviews, now).ToLookup(use => use.Secret, use => use.Reader);
        foreach (var uses in concerned.GroupBy(use => use.Secret, use => use with { Check = use.CheckNew ?? use.Check }))
        {
            byte[]? current = await OpenAsync(snapshot.CurrentSecret(uses.Key), cancel);
            verdict = verdict.And(Judge(uses, values[uses.Key], use => IsOfPreview(use) || IsInvalid(use, current)));
        }

        return verdict;

        bool IsOfPreview(SecretUse use) => permanentReaders.Contains(use.Secret) && !permanentReaders[use.Secret].Contains(use.Reader);

        static bool IsInvalid(SecretUse use, byte[]? value) => value is not null && Test(use, value).Refusal is not null;
    }

    /// <summary>Does the same for stored values, as a rollback brings them.</summary>
    public async Task<Verdict> JudgeStoredAsync(SecretVersion[] versions, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var values = new Dictionary<string, byte[]>();
        foreach (var version in versions)
        {
            if (snapshot.Secrets.GetValueOrDefault(version.Name) is not { Current: not null } known || !known.Times.ContainsKey(version.Id))
            {
                string gone = $"this value of {version.Name} is not in the registry any more: use 'fleetctl secret set'";
                return new(gone) { Code = ErrorCode.SecretMissing };
            }

            if (await OpenAsync(version, cancel) is { } value)
            {
                values[version.Name] = value;
            }
        }

        return await JudgeValuesAsync(values, snapshot, cancel);
    }

    /// <summary>Returns null if the value is missing, or if this machine cannot read it.</summary>
    public async Task<byte[]?> OpenAsync(SecretVersion? version, CancellationToken cancel)
    {
        if (key is null || version is null || await RegistryCall.RunAsync(registry.ReadSecretAsync(version, cancel)) is not { } stored)
        {
            return null;
        }

        return await RegistryCall.RunAsync(key.OpenAsync(version, stored, cancel));
    }

    /// <summary>A stored file whose certificate lacks one of its hosts still works on the others.</summary>
    private static bool ServesOtherHost(SecretUse use, IEnumerable<SecretUse> uses, byte[] value) =>
        use.Site is not null && uses.Any(other => other.Site == use.Site && Test(other, value).Refusal is null);

    private static Verdict Judge(IEnumerable<SecretUse> uses, byte[] value, Func<SecretUse, bool> isTolerated)
    {
        var verdict = new Verdict();
        foreach (var use in uses)
        {
            var own = Test(use, value);
            verdict = verdict.And(own.Refusal is { } fault && isTolerated(use) ? new() { Notes = [fault] } : own);
        }

        return verdict;
    }

    private static Verdict Test(SecretUse use, byte[] value)
    {
        try
        {
            return new() { Notes = use.Check(value) is { } doubt ? [$"the secret {use.Secret} in {use.Reader} {doubt}"] : [] };
        }
        catch (InvalidDataException invalid)
        {
            string reason = $"{use.Reader} could not use this value of {use.Secret}: {invalid.Message}";
            string advice = use.Advice ?? $"{Hint.Of("secret set", use.Secret, "FILE")} sets another";
            return new($"{reason} ({advice})") { Code = ErrorCode.SecretInvalid };
        }
    }
}
