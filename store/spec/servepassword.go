package spec

// MovePasswordToSecrets moves the file server's password from env, where PM2 files put it in clear text, to the secret variables.
func (app App) MovePasswordToSecrets() App {
	password := app.Env[BasicAuthPassword]
	if _, isSecret := app.Process.SecretEnv[BasicAuthPassword]; isSecret || password == "" {
		return app
	}
	app = app.Clone()
	delete(app.Env, BasicAuthPassword)
	if app.Process.SecretEnv == nil {
		app.Process.SecretEnv = make(map[string]string)
	}
	app.Process.SecretEnv[BasicAuthPassword] = password
	return app
}
