using Coreutil.Fleet.Admission.DataRules;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Admission.Rules;

namespace Coreutil.Fleet.Admission;

/// <summary>Judges the state that a command would produce. Each command that creates, changes or removes units asks here.</summary>
public static class AdmissionRules
{
    /// <summary>The instances of a large service all have the same fault.</summary>
    private const int MostWarningsOfRule = 10;

    // The first refusal is reported, so a rule that knows a cause comes before those that see its effects.
    private static readonly IAdmissionRule[] _rules =
    [
        new OwnerRule(),
        new RevisionRule(),
        new HandoverRule(),
        new SuccessorRule(),
        new LiveDataRule(),
        new AppDataRule(),
        new FormerAppRule(),
        new AdoptionRule(),
        new ForgottenAdoptionRule(),
        new UnadoptedVolumeRule(),
        new TwinRule(),
        new AddressRule(),
        new IngressPortRule(),
        new ContainerEngineRule(),
        new MissingSecretRule(),
        new LostPasswordRule(),
        new ProtectedPrefixRule(),
        new ConnectRule(),
        new ContainerNameRule(),
        new SurgeRule(),
        new SharedDataRule(),
        new SiblingDataRule(),
        new ContainerTieRule(),
        new SplitDataRule(),
        new AbsentDataRule(),
        new LeftDataRule(),
        new ImageVolumeRule(),
        new BackupRule(),
        new LostProtectionRule(),
        new MembersOnlyRule(),
        new OpenPortRule(),
    ];

    /// <summary>A violation that exists already is only a warning, so that such a cluster can still be deployed and repaired.</summary>
    public static Verdict Judge(Proposal proposal)
    {
        var after = Outcome.After(proposal);
        var before = new Lazy<Outcome>(() => Outcome.Before(proposal));
        var warnings = new List<string>();
        foreach (var rule in _rules)
        {
            var known = new Lazy<HashSet<string>>(() => [.. rule.Find(before.Value).Select(violation => violation.Key)]);
            var tolerated = new List<string>();
            foreach (var violation in rule.Find(after))
            {
                bool isNew = violation.Weight == Weight.IfNew && !known.Value.Contains(violation.Key);
                if (isNew || violation.Weight == Weight.Always)
                {
                    return new(violation.Text) { Unit = violation.Unit };
                }

                tolerated.Add(violation.Text);
            }

            warnings.AddRange(tolerated.Distinct().Take(MostWarningsOfRule));
        }

        return new() { Warnings = [.. warnings.Distinct()] };
    }
}
