package spec

// MovePasswordToSecrets returns app with the password of a file server among its secret variables. PM2's files have it in env,
// which is stored in clear text.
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
